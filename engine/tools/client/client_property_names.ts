/** The property names of Kafka's Java clients and of librdkafka, used to detect typos. */

const words = (text: string): readonly string[] => text.trim().split(/\s+/);

/** Keys and trusted certificates: they only make sense with TLS. */
export const TLS_MATERIAL = words(`
  ssl.truststore.location ssl.truststore.certificates ssl.keystore.location ssl.keystore.key
  ssl.keystore.certificate.chain ssl.ca.location ssl.ca.pem ssl.key.location ssl.key.pem
  ssl.certificate.location ssl.certificate.pem`);

/** Credentials: they only make sense with SASL. */
export const LOGIN_MATERIAL = words(`
  sasl.jaas.config sasl.username sasl.password sasl.oauthbearer.token.endpoint.url`);

export const SERVER_LISTS = ["bootstrap.servers", "metadata.broker.list"];

const OTHER_SECURITY = words(`
  security.protocol security.providers
  ssl.protocol ssl.provider ssl.cipher.suites ssl.enabled.protocols ssl.keystore.type ssl.keystore.password
  ssl.key.password ssl.truststore.type ssl.truststore.password ssl.keymanager.algorithm
  ssl.trustmanager.algorithm ssl.endpoint.identification.algorithm ssl.secure.random.implementation
  ssl.engine.factory.class ssl.curves.list ssl.sigalgs.list ssl.ca.certificate.stores ssl.crl.location
  ssl.providers ssl.engine.location ssl.engine.id enable.ssl.certificate.verification https.ca.location
  https.ca.pem
  sasl.mechanism sasl.mechanisms sasl.client.callback.handler.class sasl.oauthbearer.scope
  sasl.oauthbearer.client.credentials.client.id sasl.oauthbearer.client.credentials.client.secret
  sasl.oauthbearer.jwt.retriever.class sasl.oauthbearer.jwt.validator.class sasl.oauthbearer.scope.claim.name
  sasl.oauthbearer.sub.claim.name sasl.oauthbearer.clock.skew.seconds sasl.oauthbearer.expected.audience
  sasl.oauthbearer.expected.issuer sasl.oauthbearer.header.urlencode sasl.oauthbearer.config
  sasl.oauthbearer.method sasl.oauthbearer.client.id sasl.oauthbearer.client.secret
  sasl.oauthbearer.extensions sasl.oauthbearer.grant.type sasl.oauthbearer.metadata.authentication.type
  sasl.oauthbearer.allow.unverified.audience sasl.oauthbearer.allow.unverified.issuer
  enable.sasl.oauthbearer.unsecure.jwt`);

/** Tuning properties of producers, consumers and admin clients. The commands use flags instead. */
const UNRELATED = words(`
  acks allow.auto.create.topics application.id auto.commit.enable auto.commit.interval.ms
  auto.include.jmx.reporter auto.offset.reset batch.num.messages batch.size bootstrap.controllers
  broker.address.family broker.address.ttl broker.version.fallback buffer.memory builtin.features check.crcs
  client.dns.lookup client.id client.rack connections.max.idle.ms consume.callback.max.messages
  coordinator.query.interval.ms debug default.api.timeout.ms delivery.report.only.error delivery.timeout.ms
  enable.auto.commit enable.auto.offset.store enable.gapless.guarantee enable.idempotence enable.metrics.push
  enable.partition.eof enable.random.seed enabled_events exclude.internal.topics heartbeat.interval.ms
  interceptor.classes isolation.level linger.ms log.connection.close log.queue log.thread.name log_level
  max.block.ms max.in.flight max.in.flight.requests.per.connection max.partition.fetch.bytes
  max.poll.interval.ms max.poll.records max.request.size message.copy.max.bytes message.max.bytes
  message.send.max.retries message.timeout.ms metadata.max.age.ms metadata.max.idle.ms
  metadata.recovery.rebootstrap.trigger.ms metadata.recovery.strategy metric.reporters
  partition.assignment.strategy partitioner plugin.library.paths produce.offset.report queuing.strategy
  receive.buffer.bytes receive.message.max.bytes request.required.acks request.timeout.ms retries
  send.buffer.bytes session.timeout.ms statistics.interval.ms sticky.partitioning.linger.ms
  transactional.id`);

/** Prefixes of further tuning properties, and of serializers, plugins and tools that share the file. */
const FAMILIES = words(`
  api.version. basic.auth. bearer.auth. compression. config.providers confluent. default.list. fetch. group.
  internal. kafkacat. kcat. key. metrics. offset.store. partitioner. queue.buffering. queued. reconnect.
  retry. sasl.kerberos. sasl.login. sasl.oauthbearer.assertion. sasl.oauthbearer.jwks. schema.registry.
  share. socket. topic. transaction. value.`);

export const CLIENT_PROPERTIES: ReadonlySet<string> = new Set([
  ...SERVER_LISTS,
  ...TLS_MATERIAL,
  ...LOGIN_MATERIAL,
  ...OTHER_SECURITY,
  ...UNRELATED,
]);

export function isClientProperty(name: string): boolean {
  return CLIENT_PROPERTIES.has(name) || FAMILIES.some((prefix) => name.startsWith(prefix));
}

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.AlterConfigsOptions;
import org.apache.kafka.clients.admin.Config;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.CreatePartitionsOptions;
import org.apache.kafka.clients.admin.CreateTopicsOptions;
import org.apache.kafka.clients.admin.DescribeClusterOptions;
import org.apache.kafka.clients.admin.DescribeConfigsOptions;
import org.apache.kafka.clients.admin.FeatureMetadata;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.ListTopicsOptions;
import org.apache.kafka.clients.admin.LogDirDescription;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.QuorumInfo;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.admin.ScramCredentialInfo;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.clients.admin.UserScramCredentialDeletion;
import org.apache.kafka.clients.admin.UserScramCredentialUpsertion;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicCollection;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionReplica;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.BrokerIdNotRegisteredException;
import org.apache.kafka.common.errors.ElectionNotNeededException;
import org.apache.kafka.common.errors.InvalidConfigurationException;
import org.apache.kafka.common.errors.InvalidPartitionsException;
import org.apache.kafka.common.errors.InvalidReplicaAssignmentException;
import org.apache.kafka.common.errors.InvalidReplicationFactorException;
import org.apache.kafka.common.errors.InvalidTopicException;
import org.apache.kafka.common.errors.InvalidUpdateVersionException;
import org.apache.kafka.common.errors.LogDirNotFoundException;
import org.apache.kafka.common.errors.NoReassignmentInProgressException;
import org.apache.kafka.common.errors.OffsetOutOfRangeException;
import org.apache.kafka.common.errors.ResourceNotFoundException;
import org.apache.kafka.common.errors.SecurityDisabledException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.errors.UnknownTopicIdException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.errors.UnsupportedByAuthenticationException;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.quota.ClientQuotaFilterComponent;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;

/** Every method of Admin that is not about groups or transactions. */
final class AdminCases {
  private AdminCases() {}

  static void add(Suite suite) {
    suite.quick("admin/create-topics", 30, AdminCases::createTopics);
    suite.quick("admin/create-topics-refusals", 30, AdminCases::createRefusals);
    suite.quick("admin/delete-topics-by-name-and-id", 30, AdminCases::deleteTopics);
    suite.quick("admin/list-topics", 30, AdminCases::listTopics);
    suite.quick("admin/describe-topics-by-name-and-id", 30, AdminCases::describeTopics);
    suite.quick("admin/describe-many-topics-in-pages", 60, AdminCases::describeMany);
    suite.quick("admin/create-partitions", 30, AdminCases::createPartitions);
    suite.quick("admin/delete-records", 30, AdminCases::deleteRecords);
    suite.quick("admin/list-offsets", 30, AdminCases::listOffsets);
    suite.quick("admin/describe-cluster", 30, AdminCases::describeCluster);
    suite.quick("admin/describe-topic-configs", 30, AdminCases::describeTopicConfigs);
    suite.quick("admin/describe-broker-configs", 30, AdminCases::describeBrokerConfigs);
    suite.quick("admin/alter-topic-configs", 30, AdminCases::alterTopicConfigs);
    suite.quick("admin/alter-broker-configs", 30, AdminCases::alterBrokerConfigs);
    suite.full("admin/broker-loggers", 30, AdminCases::brokerLoggers);
    suite.quick("admin/group-configs", 30, AdminCases::groupConfigs);
    suite.quick("admin/client-metrics-configs", 30, AdminCases::clientMetrics);
    suite.quick("admin/describe-log-dirs", 30, AdminCases::describeLogDirs);
    suite.quick("admin/describe-replica-log-dirs", 30, AdminCases::describeReplicaLogDirs);
    suite.full("admin/alter-replica-log-dirs", 30, AdminCases::alterReplicaLogDirs);
    suite.quick("admin/acls-answer-security-disabled", 30, AdminCases::acls);
    suite.quick("admin/client-quotas", 30, AdminCases::quotas);
    suite.quick("admin/scram-credentials", 30, AdminCases::scram);
    suite.quick("admin/delegation-tokens-disabled", 30, AdminCases::tokens);
    suite.quick("admin/elect-leaders", 30, AdminCases::electLeaders);
    suite.quick("admin/reassignments", 30, AdminCases::reassignments);
    suite.quick("admin/describe-features", 30, AdminCases::describeFeatures);
    suite.full("admin/update-features", 30, AdminCases::updateFeatures);
    suite.quick("admin/describe-metadata-quorum", 30, AdminCases::quorum);
    suite.full("admin/unregister-unknown-broker", 30, context -> Context.fails(BrokerIdNotRegisteredException.class,
        () -> Context.get(context.admin().unregisterBroker(4242).all())));
    suite.full("admin/raft-voters-of-a-static-quorum", 30, AdminCases::raftVoters);
    suite.quick("admin/describe-producers", 30, AdminCases::describeProducers);
    suite.full("admin/client-instance-id-without-telemetry", 30, context ->
        Context.fails(Exception.class, () -> context.admin().clientInstanceId(java.time.Duration.ofSeconds(3))));
  }

  private static void createTopics(Context context) throws Exception {
    Admin admin = context.admin();
    var result = admin.createTopics(List.of(
        new NewTopic(context.id + "-a", Optional.of(3), Optional.empty()).configs(Map.of("retention.ms", "12345")),
        new NewTopic(context.id + "-b", Map.of(0, List.of(brokerId(context)), 1, List.of(brokerId(context))))));
    Context.equal(3, Context.get(result.numPartitions(context.id + "-a")), "partitions");
    Context.equal((int) context.brokers, Context.get(result.replicationFactor(context.id + "-a")), "replication factor");
    Context.equal("12345", Context.get(result.config(context.id + "-a")).get("retention.ms").value(), "config");
    Context.check(!Context.get(result.topicId(context.id + "-b")).equals(Uuid.ZERO_UUID), "topic id");
    Context.equal(2, Context.get(result.numPartitions(context.id + "-b")), "partitions of an assignment");
    Context.get(admin.createTopics(List.of(new NewTopic(context.id + "-dry", 1, (short) 1)),
        new CreateTopicsOptions().validateOnly(true)).all());
    Context.check(!Context.get(admin.listTopics().names()).contains(context.id + "-dry"), "only validated");
  }

  static int brokerId(Context context) throws Exception {
    return brokerIds(context).get(0);
  }

  static List<Integer> brokerIds(Context context) throws Exception {
    return Context.get(context.admin().describeCluster().nodes()).stream().map(Node::id).sorted().toList();
  }

  /** Those of partition 0, the preferred leader first. */
  static List<Integer> replicaIds(Context context, String topic) throws Exception {
    return Context.get(context.admin().describeTopics(List.of(topic)).allTopicNames()).get(topic)
        .partitions().get(0).replicas().stream().map(Node::id).toList();
  }

  private static void createRefusals(Context context) throws Exception {
    Admin admin = context.admin();
    String topic = context.topic(1);
    Map<NewTopic, Class<? extends Throwable>> wrong = Map.of(
        new NewTopic(topic, 1, (short) 1), TopicExistsException.class,
        new NewTopic("a b", 1, (short) 1), InvalidTopicException.class,
        new NewTopic(context.id + "-rf", 1, (short) (context.brokers + 1)), InvalidReplicationFactorException.class,
        new NewTopic(context.id + "-p", 0, (short) 1), InvalidPartitionsException.class,
        new NewTopic(context.id + "-assigned", Map.of(0, List.of(99))), InvalidReplicaAssignmentException.class,
        new NewTopic(context.id + "-c", 1, (short) 1).configs(Map.of("no.such", "1")), InvalidConfigurationException.class,
        new NewTopic(context.id + "-v", 1, (short) 1).configs(Map.of("retention.ms", "x")), InvalidConfigurationException.class);
    for (var each : wrong.entrySet()) {
      Context.fails(each.getValue(), () -> Context.get(admin.createTopics(List.of(each.getKey())).all()));
    }
  }

  private static void deleteTopics(Context context) throws Exception {
    Admin admin = context.admin();
    String one = context.topic("-1", 1, Map.of());
    String two = context.topic("-2", 1, Map.of());
    Uuid id = Context.get(admin.describeTopics(List.of(two)).allTopicNames()).get(two).topicId();
    Context.get(admin.deleteTopics(List.of(one)).all());
    Context.get(admin.deleteTopics(TopicCollection.ofTopicIds(List.of(id))).all());
    Context.until("both are gone", 10, () ->
        Context.get(admin.listTopics().names()).stream().noneMatch(name -> name.startsWith(context.id)));
    Context.fails(UnknownTopicOrPartitionException.class, () -> Context.get(admin.deleteTopics(List.of(one)).all()));
    Context.fails(UnknownTopicIdException.class, () ->
        Context.get(admin.deleteTopics(TopicCollection.ofTopicIds(List.of(id))).all()));
  }

  private static void listTopics(Context context) throws Exception {
    String topic = context.topic(1);
    var listings = Context.get(context.admin().listTopics(new ListTopicsOptions().listInternal(true)).listings());
    var own = listings.stream().filter(each -> each.name().equals(topic)).toList();
    Context.equal(1, own.size(), "listings");
    Context.check(!own.get(0).isInternal() && !own.get(0).topicId().equals(Uuid.ZERO_UUID), "of a topic of ours");
  }

  private static void describeTopics(Context context) throws Exception {
    Admin admin = context.admin();
    String topic = context.topic(3);
    TopicDescription found = Context.get(admin.describeTopics(List.of(topic)).allTopicNames()).get(topic);
    Context.equal(3, found.partitions().size(), "partitions");
    Context.check(!found.isInternal(), "internal");
    for (var each : found.partitions()) {
      Context.equal(each.replicas().get(0), each.leader(), "leader");
      Context.equal(brokerIds(context), each.replicas().stream().map(Node::id).sorted().toList(), "replicas");
      Context.equal((int) context.brokers, each.isr().size(), "in-sync replicas");
    }
    Uuid id = found.topicId();
    Context.equal(topic, Context.get(admin.describeTopics(TopicCollection.ofTopicIds(List.of(id))).allTopicIds())
        .get(id).name(), "name by id");
    Context.fails(UnknownTopicOrPartitionException.class, () ->
        Context.get(admin.describeTopics(List.of(context.id + "-none")).allTopicNames()));
    Context.fails(UnknownTopicIdException.class, () ->
        Context.get(admin.describeTopics(TopicCollection.ofTopicIds(List.of(Uuid.randomUuid()))).allTopicIds()));
  }

  private static void describeMany(Context context) throws Exception {
    List<NewTopic> topics = new ArrayList<>();
    for (int at = 0; at < 30; at++) topics.add(new NewTopic(context.id + "-" + at, 3, (short) 1));
    Context.get(context.admin().createTopics(topics).all());
    var names = topics.stream().map(NewTopic::name).toList();
    var inPages = new org.apache.kafka.clients.admin.DescribeTopicsOptions().partitionSizeLimitPerResponse(7);
    var found = new java.util.HashMap<String, org.apache.kafka.clients.admin.TopicDescription>();
    // In a cluster, the broker that describes the topics may not have replayed their creation yet.
    Context.until("the topics are described", 15, () -> {
      try {
        found.putAll(Context.get(context.admin().describeTopics(names, inPages).allTopicNames()));
        return true;
      } catch (org.apache.kafka.common.errors.UnknownTopicOrPartitionException notYet) {
        return false;
      }
    });
    Context.equal(30, found.size(), "topics");
    Context.check(found.values().stream().allMatch(each -> each.partitions().size() == 3), "three partitions each");
    Context.get(context.admin().deleteTopics(names).all());
  }

  private static void createPartitions(Context context) throws Exception {
    Admin admin = context.admin();
    String topic = context.topic(2);
    Context.get(admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(5)),
        new CreatePartitionsOptions().validateOnly(true)).all());
    Context.get(admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(4))).all());
    Context.until("four partitions", 10, () ->
        Context.get(admin.describeTopics(List.of(topic)).allTopicNames()).get(topic).partitions().size() == 4);
    Context.get(admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(5, List.of(brokerIds(context))))).all());
    Context.fails(InvalidPartitionsException.class, () ->
        Context.get(admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(3))).all()));
    Context.fails(UnknownTopicOrPartitionException.class, () ->
        Context.get(admin.createPartitions(Map.of(context.id + "-none", NewPartitions.increaseTo(3))).all()));
  }

  private static void deleteRecords(Context context) throws Exception {
    Admin admin = context.admin();
    String topic = context.topic(2);
    context.fill(topic, 0, 0, 100);
    TopicPartition at = new TopicPartition(topic, 0);
    var result = admin.deleteRecords(Map.of(at, RecordsToDelete.beforeOffset(40)));
    Context.equal(40L, Context.get(result.lowWatermarks().get(at)).lowWatermark(), "low watermark");
    Context.equal("0-40", context.readPartition(topic, 0, "read_uncommitted").get(0).value(), "first record");
    Context.get(admin.deleteRecords(Map.of(at, RecordsToDelete.beforeOffset(-1))).all());
    Context.equal(100L, Context.get(admin.listOffsets(Map.of(at, OffsetSpec.earliest())).partitionResult(at)).offset(), "start");
    Context.fails(OffsetOutOfRangeException.class, () ->
        Context.get(admin.deleteRecords(Map.of(at, RecordsToDelete.beforeOffset(101))).all()));
  }

  private static void listOffsets(Context context) throws Exception {
    Admin admin = context.admin();
    String topic = context.topic(1);
    TopicPartition at = new TopicPartition(topic, 0);
    long now = System.currentTimeMillis();
    try (KafkaProducer<String, String> producer = context.producer()) {
      for (int i = 0; i < 10; i++) producer.send(new ProducerRecord<>(topic, 0, now - Math.abs(i - 6) * 1_000, null, "v")).get();
    }
    Map<OffsetSpec, Long> expected = Map.of(OffsetSpec.earliest(), 0L, OffsetSpec.latest(), 10L,
        OffsetSpec.maxTimestamp(), 6L, OffsetSpec.forTimestamp(now - 1_500), 5L,
        OffsetSpec.earliestLocal(), 0L, OffsetSpec.latestTiered(), -1L, OffsetSpec.forTimestamp(now + 60_000), -1L);
    for (var each : expected.entrySet()) {
      Context.equal(each.getValue(), Context.get(admin.listOffsets(Map.of(at, each.getKey())).partitionResult(at)).offset(),
          each.getKey().getClass().getSimpleName());
    }
    Context.fails(Exception.class, () -> {
      TopicPartition none = new TopicPartition(context.id + "-none", 0);
      return Context.get(context.closing(Admin.create(Context.map("bootstrap.servers", context.bootstrap,
          "default.api.timeout.ms", 2_000, "request.timeout.ms", 1_000)))
          .listOffsets(Map.of(none, OffsetSpec.latest())).partitionResult(none));
    });
  }

  private static void describeCluster(Context context) throws Exception {
    var result = context.admin().describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true)
        .includeFencedBrokers(true));
    var nodes = Context.get(result.nodes());
    Context.equal(Set.of(context.bootstrap.split(",")),
        nodes.stream().map(node -> node.host() + ":" + node.port()).collect(Collectors.toSet()), "addresses");
    Context.check(nodes.stream().noneMatch(Node::isFenced), "fenced");
    Context.check(Context.get(result.clusterId()).matches("[A-Za-z0-9_-]{22}"), "cluster id");
    Context.check(brokerIds(context).contains(Context.get(result.controller()).id()), "controller");
    Context.check(Context.get(result.authorizedOperations()).contains(AclOperation.ALTER), "operations");
  }

  private static Config configOf(Context context, ConfigResource resource) throws Exception {
    return Context.get(context.admin().describeConfigs(List.of(resource)).all()).get(resource);
  }

  private static void describeTopicConfigs(Context context) throws Exception {
    String topic = context.topic("", 1, Map.of("retention.ms", "7777"));
    ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
    Config config = Context.get(context.admin().describeConfigs(List.of(resource),
        new DescribeConfigsOptions().includeSynonyms(true).includeDocumentation(true)).all()).get(resource);
    ConfigEntry retention = config.get("retention.ms");
    Context.equal("7777", retention.value(), "value");
    Context.equal(ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG, retention.source(), "source");
    Context.equal(ConfigEntry.ConfigType.LONG, retention.type(), "type");
    Context.check(retention.documentation() != null && retention.documentation().length() > 20, "documentation");
    Context.equal("retention.ms", retention.synonyms().get(0).name(), "first synonym");
    Context.check(config.get("segment.bytes").synonyms().stream().anyMatch(each -> each.name().equals("log.segment.bytes")
        && each.source() == ConfigEntry.ConfigSource.DEFAULT_CONFIG), "synonyms: " + config.get("segment.bytes"));
    ConfigEntry policy = config.get("cleanup.policy");
    Context.equal("delete", policy.value(), "default");
    Context.equal(ConfigEntry.ConfigType.LIST, policy.type(), "type of a list");
    Context.check(policy.isDefault() && !policy.isReadOnly() && !policy.isSensitive(), "flags");
    Context.check(config.entries().size() >= 25, "entries: " + config.entries().size());
    ConfigResource none = new ConfigResource(ConfigResource.Type.TOPIC, context.id + "-none");
    Context.fails(UnknownTopicOrPartitionException.class, () -> configOf(context, none));
  }

  private static void describeBrokerConfigs(Context context) throws Exception {
    String id = String.valueOf(brokerId(context));
    Config config = configOf(context, new ConfigResource(ConfigResource.Type.BROKER, id));
    Context.equal(id, config.get("node.id").value(), "node.id");
    Context.check(config.get("node.id").isReadOnly(), "node.id is read only");
    Context.equal(ConfigEntry.ConfigSource.STATIC_BROKER_CONFIG, config.get("log.dirs").source(), "source of log.dirs");
    Context.check(config.entries().size() > 150, "entries: " + config.entries().size());
    Config defaults = configOf(context, new ConfigResource(ConfigResource.Type.BROKER, ""));
    Context.check(defaults.entries().stream().allMatch(each ->
        each.source() == ConfigEntry.ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG), "of all brokers: dynamic ones alone");
  }

  private static void alter(Context context, ConfigResource resource, AlterConfigOp... ops) throws Exception {
    Collection<AlterConfigOp> all = List.of(ops);
    Context.get(context.admin().incrementalAlterConfigs(Map.of(resource, all)).all());
  }

  private static AlterConfigOp op(String name, String value, AlterConfigOp.OpType type) {
    return new AlterConfigOp(new ConfigEntry(name, value), type);
  }

  private static void expectConfig(Context context, ConfigResource resource, String name, String value) throws Exception {
    Context.until(name + " is " + value, 10, () -> {
      ConfigEntry entry = configOf(context, resource).get(name);
      return entry == null ? value == null : entry.value() == null ? value == null : entry.value().equals(value);
    });
  }

  private static void alterTopicConfigs(Context context) throws Exception {
    ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, context.topic(1));
    alter(context, resource, op("retention.ms", "5000", AlterConfigOp.OpType.SET),
        op("cleanup.policy", "compact", AlterConfigOp.OpType.APPEND));
    expectConfig(context, resource, "retention.ms", "5000");
    expectConfig(context, resource, "cleanup.policy", "delete,compact");
    alter(context, resource, op("retention.ms", null, AlterConfigOp.OpType.DELETE),
        op("cleanup.policy", "delete", AlterConfigOp.OpType.SUBTRACT));
    expectConfig(context, resource, "retention.ms", "604800000");
    expectConfig(context, resource, "cleanup.policy", "compact");
    Context.fails(InvalidConfigurationException.class, () -> {
      alter(context, resource, op("segment.bytes", "-5", AlterConfigOp.OpType.SET));
      return "altered";
    });
    Collection<AlterConfigOp> dry = List.of(op("retention.ms", "99", AlterConfigOp.OpType.SET));
    Context.get(context.admin().incrementalAlterConfigs(Map.of(resource, dry),
        new AlterConfigsOptions().validateOnly(true)).all());
    expectConfig(context, resource, "retention.ms", "604800000");
  }

  private static void alterBrokerConfigs(Context context) throws Exception {
    ConfigResource all = new ConfigResource(ConfigResource.Type.BROKER, "");
    ConfigResource own = new ConfigResource(ConfigResource.Type.BROKER, String.valueOf(brokerId(context)));
    alter(context, all, op("log.cleaner.delete.retention.ms", "86400001", AlterConfigOp.OpType.SET));
    expectConfig(context, all, "log.cleaner.delete.retention.ms", "86400001");
    expectConfig(context, own, "log.cleaner.delete.retention.ms", "86400001");
    alter(context, own, op("log.cleaner.delete.retention.ms", "86400002", AlterConfigOp.OpType.SET));
    expectConfig(context, own, "log.cleaner.delete.retention.ms", "86400002");
    alter(context, own, op("log.cleaner.delete.retention.ms", null, AlterConfigOp.OpType.DELETE));
    alter(context, all, op("log.cleaner.delete.retention.ms", null, AlterConfigOp.OpType.DELETE));
    expectConfig(context, own, "log.cleaner.delete.retention.ms", "86400000");
    Context.fails(Exception.class, () -> {
      alter(context, own, op("node.id", "77", AlterConfigOp.OpType.SET));
      return "altered";
    });
  }

  private static void brokerLoggers(Context context) throws Exception {
    ConfigResource loggers = new ConfigResource(ConfigResource.Type.BROKER_LOGGER, String.valueOf(brokerId(context)));
    Config before = Context.getIfServed(context.admin().describeConfigs(List.of(loggers)).all()).get(loggers);
    Context.check(!before.entries().isEmpty(), "loggers");
    String name = before.entries().iterator().next().name();
    alter(context, loggers, op(name, "WARN", AlterConfigOp.OpType.SET));
    expectConfig(context, loggers, name, "WARN");
    alter(context, loggers, op(name, "INFO", AlterConfigOp.OpType.SET));
  }

  private static void groupConfigs(Context context) throws Exception {
    ConfigResource group = new ConfigResource(ConfigResource.Type.GROUP, context.id);
    alter(context, group, op("consumer.session.timeout.ms", "50000", AlterConfigOp.OpType.SET));
    expectConfig(context, group, "consumer.session.timeout.ms", "50000");
    var listed = Context.get(context.admin().listConfigResources(Set.of(ConfigResource.Type.GROUP),
        new org.apache.kafka.clients.admin.ListConfigResourcesOptions()).all());
    Context.check(listed.contains(group), "it is listed: " + listed);
    alter(context, group, op("consumer.session.timeout.ms", null, AlterConfigOp.OpType.DELETE));
    expectConfig(context, group, "consumer.session.timeout.ms", "45000");
    Context.fails(InvalidConfigurationException.class, () -> {
      alter(context, group, op("consumer.session.timeout.ms", "1", AlterConfigOp.OpType.SET));
      return "altered";
    });
  }

  @SuppressWarnings("removal")
  private static void clientMetrics(Context context) throws Exception {
    ConfigResource metrics = new ConfigResource(ConfigResource.Type.CLIENT_METRICS, context.id);
    alter(context, metrics, op("metrics", "org.apache.kafka.producer.", AlterConfigOp.OpType.SET),
        op("interval.ms", "60000", AlterConfigOp.OpType.SET));
    expectConfig(context, metrics, "interval.ms", "60000");
    var all = Context.get(context.admin().listConfigResources().all());
    Context.check(all.contains(metrics), "it is listed");
    Context.check(Context.get(context.admin().listClientMetricsResources().all()).stream()
        .anyMatch(each -> each.name().equals(context.id)), "it is listed by the old method");
    alter(context, metrics, op("metrics", null, AlterConfigOp.OpType.DELETE),
        op("interval.ms", null, AlterConfigOp.OpType.DELETE));
  }

  private static void describeLogDirs(Context context) throws Exception {
    String topic = context.topic(1);
    context.fill(topic, 0, 0, 100);
    int broker = brokerId(context);
    var dirs = Context.get(context.admin().describeLogDirs(List.of(broker)).allDescriptions()).get(broker);
    Context.equal(1, dirs.size(), "directories");
    LogDirDescription dir = dirs.values().iterator().next();
    Context.equal(null, dir.error(), "error");
    Context.check(dir.totalBytes().orElse(0) > 0 && dir.usableBytes().orElse(0) > 0, "bytes");
    var replica = dir.replicaInfos().get(new TopicPartition(topic, 0));
    Context.check(replica.size() > 500 && replica.offsetLag() == 0 && !replica.isFuture(), "replica: " + replica);
  }

  private static void describeReplicaLogDirs(Context context) throws Exception {
    String topic = context.topic(1);
    context.fill(topic, 0, 0, 1);
    TopicPartitionReplica replica = new TopicPartitionReplica(topic, 0, brokerId(context));
    var info = Context.get(context.admin().describeReplicaLogDirs(List.of(replica)).all()).get(replica);
    Context.check(info.getCurrentReplicaLogDir() != null && info.getFutureReplicaLogDir() == null, "log dirs");
  }

  private static void alterReplicaLogDirs(Context context) throws Exception {
    String topic = context.topic(1);
    context.fill(topic, 0, 0, 1);
    TopicPartitionReplica replica = new TopicPartitionReplica(topic, 0, brokerId(context));
    Context.fails(LogDirNotFoundException.class, () ->
        Context.get(context.admin().alterReplicaLogDirs(Map.of(replica, "/no/such/dir")).all()));
    String dir = Context.get(context.admin().describeReplicaLogDirs(List.of(replica)).all()).get(replica).getCurrentReplicaLogDir();
    Context.get(context.admin().alterReplicaLogDirs(Map.of(replica, dir)).all());
  }

  private static void acls(Context context) {
    AclBinding binding = new AclBinding(new ResourcePattern(ResourceType.TOPIC, context.id, PatternType.LITERAL),
        new AccessControlEntry("User:somebody", "*", AclOperation.READ, AclPermissionType.ALLOW));
    Context.fails(SecurityDisabledException.class, () -> Context.get(context.admin().describeAcls(AclBindingFilter.ANY).values()));
    Context.fails(SecurityDisabledException.class, () -> Context.get(context.admin().createAcls(List.of(binding)).all()));
    Context.fails(SecurityDisabledException.class, () ->
        Context.get(context.admin().deleteAcls(List.of(binding.toFilter())).all()));
  }

  private static void quotas(Context context) throws Exception {
    Map<String, String> name = new HashMap<>();
    name.put(ClientQuotaEntity.CLIENT_ID, context.id);
    ClientQuotaEntity entity = new ClientQuotaEntity(name);
    var filter = ClientQuotaFilter.contains(List.of(
        ClientQuotaFilterComponent.ofEntity(ClientQuotaEntity.CLIENT_ID, context.id)));
    Context.get(context.admin().alterClientQuotas(List.of(new ClientQuotaAlteration(entity,
        List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1e9),
            new ClientQuotaAlteration.Op("consumer_byte_rate", 2e9))))).all());
    Context.until("both are stored", 10, () ->
        Map.of("producer_byte_rate", 1e9, "consumer_byte_rate", 2e9).equals(
            Context.get(context.admin().describeClientQuotas(filter).entities()).get(entity)));
    Context.get(context.admin().alterClientQuotas(List.of(new ClientQuotaAlteration(entity,
        List.of(new ClientQuotaAlteration.Op("producer_byte_rate", null))))).all());
    Context.until("one is left", 10, () -> Map.of("consumer_byte_rate", 2e9).equals(
        Context.get(context.admin().describeClientQuotas(ClientQuotaFilter.all()).entities()).get(entity)));
    Context.get(context.admin().alterClientQuotas(List.of(new ClientQuotaAlteration(entity,
        List.of(new ClientQuotaAlteration.Op("consumer_byte_rate", null))))).all());
    Context.until("none is left", 10, () ->
        Context.get(context.admin().describeClientQuotas(filter).entities()).isEmpty());
    Context.fails(Exception.class, () -> Context.get(context.admin().alterClientQuotas(List.of(
        new ClientQuotaAlteration(entity, List.of(new ClientQuotaAlteration.Op("no_such_rate", 1.0))))).all()));
  }

  private static void scram(Context context) throws Exception {
    Context.get(context.admin().alterUserScramCredentials(List.of(new UserScramCredentialUpsertion(context.id,
        new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4_096), "secret"))).all());
    Context.until("it is there", 10, () -> {
      try {
        var found = Context.get(context.admin().describeUserScramCredentials(List.of(context.id)).all());
        return found.get(context.id).credentialInfos().equals(
            List.of(new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4_096)));
      } catch (ResourceNotFoundException notYet) {
        return false;
      }
    });
    Context.get(context.admin().alterUserScramCredentials(List.of(new UserScramCredentialDeletion(context.id,
        ScramMechanism.SCRAM_SHA_256))).all());
    Context.until("it is gone", 10, () -> {
      try {
        Context.get(context.admin().describeUserScramCredentials(List.of(context.id)).description(context.id));
        return false;
      } catch (ResourceNotFoundException gone) {
        return true;
      }
    });
  }

  private static void tokens(Context context) {
    Admin admin = context.admin();
    Context.fails(Exception.class, () -> Context.get(admin.createDelegationToken().delegationToken()));
    Context.fails(UnsupportedByAuthenticationException.class, () ->
        Context.getIfServed(admin.describeDelegationToken().delegationTokens()));
    Context.fails(Exception.class, () -> Context.get(admin.renewDelegationToken(new byte[] {1}).expiryTimestamp()));
    Context.fails(Exception.class, () -> Context.get(admin.expireDelegationToken(new byte[] {1}).expiryTimestamp()));
  }

  private static void electLeaders(Context context) throws Exception {
    TopicPartition at = new TopicPartition(context.topic(1), 0);
    for (ElectionType type : List.of(ElectionType.PREFERRED, ElectionType.UNCLEAN)) {
      var result = Context.get(context.admin().electLeaders(type, Set.of(at)).partitions());
      Context.check(result.get(at).orElseThrow() instanceof ElectionNotNeededException, type + ": " + result);
    }
    TopicPartition none = new TopicPartition(context.id + "-none", 0);
    var result = Context.get(context.admin().electLeaders(ElectionType.PREFERRED, Set.of(none)).partitions());
    Context.check(result.get(none).orElseThrow() instanceof UnknownTopicOrPartitionException, "unknown: " + result);
    Context.get(context.admin().electLeaders(ElectionType.PREFERRED, null).all());
  }

  private static void reassignments(Context context) throws Exception {
    Admin admin = context.admin();
    TopicPartition at = new TopicPartition(context.topic(1), 0);
    Context.get(admin.alterPartitionReassignments(Map.of(at,
        Optional.of(new NewPartitionReassignment(replicaIds(context, at.topic()))))).all());
    Context.equal(Map.of(), Context.get(admin.listPartitionReassignments().reassignments()), "under way");
    Context.equal(Map.of(), Context.get(admin.listPartitionReassignments(Set.of(at)).reassignments()), "of one");
    Context.fails(NoReassignmentInProgressException.class, () ->
        Context.get(admin.alterPartitionReassignments(Map.of(at, Optional.empty())).all()));
    Context.fails(InvalidReplicaAssignmentException.class, () ->
        Context.get(admin.alterPartitionReassignments(Map.of(at, Optional.of(new NewPartitionReassignment(List.of(99))))).all()));
  }

  private static void describeFeatures(Context context) throws Exception {
    FeatureMetadata features = Context.get(context.admin().describeFeatures().featureMetadata());
    Set<String> names = new HashSet<>(Set.of("metadata.version", "transaction.version", "group.version"));
    Context.check(features.finalizedFeatures().keySet().containsAll(names), "finalized: " + features.finalizedFeatures());
    Context.check(features.supportedFeatures().keySet().containsAll(names), "supported: " + features.supportedFeatures());
    Context.equal((short) 2, features.finalizedFeatures().get("transaction.version").maxVersionLevel(), "transaction.version");
    Context.check(features.finalizedFeaturesEpoch().orElse(-1L) >= 0, "epoch");
  }

  private static void updateFeatures(Context context) throws Exception {
    Admin admin = context.admin();
    short level = Context.get(admin.describeFeatures().featureMetadata()).finalizedFeatures()
        .get("transaction.version").maxVersionLevel();
    Context.get(admin.updateFeatures(Map.of("transaction.version",
        new FeatureUpdate(level, FeatureUpdate.UpgradeType.UPGRADE)), new UpdateFeaturesOptions().validateOnly(true)).all());
    Context.fails(InvalidUpdateVersionException.class, () -> Context.get(admin.updateFeatures(Map.of("transaction.version",
        new FeatureUpdate((short) 99, FeatureUpdate.UpgradeType.UPGRADE)), new UpdateFeaturesOptions()).all()));
  }

  private static void quorum(Context context) throws Exception {
    QuorumInfo quorum = Context.get(context.admin().describeMetadataQuorum().quorumInfo());
    int voter = quorum.leaderId();
    List<Integer> voters = quorum.voters().stream().map(QuorumInfo.ReplicaState::replicaId).sorted().toList();
    // Either every broker is also a controller, or a cluster has one dedicated controller.
    boolean isCombined = context.brokers == 1 || brokerIds(context).contains(voter);
    Context.equal(isCombined ? brokerIds(context) : List.of(voter), voters, "voters");
    var leader = quorum.voters().stream().filter(each -> each.replicaId() == voter).findFirst().orElseThrow();
    Context.check(quorum.highWatermark() > 0 && quorum.leaderEpoch() >= 1, "high watermark and epoch");
    Context.check(leader.logEndOffset() >= quorum.highWatermark() - 1, "log end");
    Context.check(quorum.nodes().containsKey(voter), "nodes");
  }

  private static void raftVoters(Context context) {
    Admin admin = context.admin();
    Context.fails(Exception.class, () -> Context.get(admin.addRaftVoter(7, Uuid.randomUuid(), Set.of(
        new org.apache.kafka.clients.admin.RaftVoterEndpoint("CONTROLLER", "127.0.0.1", 9))).all()));
    Context.fails(Exception.class, () -> Context.get(admin.removeRaftVoter(7, Uuid.randomUuid()).all()));
  }

  private static void describeProducers(Context context) throws Exception {
    TopicPartition at = new TopicPartition(context.topic(1), 0);
    KafkaProducer<String, String> producer = context.producer("enable.idempotence", true);
    for (int i = 0; i < 3; i++) producer.send(new ProducerRecord<>(at.topic(), 0, null, "v")).get();
    var states = Context.get(context.admin().describeProducers(List.of(at)).partitionResult(at)).activeProducers();
    Context.equal(1, states.size(), "producers");
    Context.equal(2, states.get(0).lastSequence(), "last sequence");
    Context.check(states.get(0).currentTransactionStartOffset().isEmpty(), "no transaction");
  }
}

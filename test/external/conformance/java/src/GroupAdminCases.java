import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.DescribeConsumerGroupsOptions;
import org.apache.kafka.clients.admin.GroupListing;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsOptions;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsSpec;
import org.apache.kafka.clients.admin.ListGroupsOptions;
import org.apache.kafka.clients.admin.MemberDescription;
import org.apache.kafka.clients.admin.MemberToRemove;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.errors.GroupSubscribedToTopicException;
import org.apache.kafka.common.errors.UnknownMemberIdException;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Every method of Admin about groups. */
final class GroupAdminCases {
  private GroupAdminCases() {}

  static void add(Suite suite) {
    for (String protocol : ConsumerCases.PROTOCOLS) {
      String start = "admin-groups-" + protocol + "/";
      suite.quick(start + "describe", 40, context -> describe(context, protocol));
      suite.quick(start + "list", 40, context -> list(context, protocol));
      suite.quick(start + "offsets-list-alter-delete", 60, context -> offsets(context, protocol));
      suite.quick(start + "delete-group", 40, context -> delete(context, protocol));
      suite.full(start + "remove-members", 40, context -> removeMembers(context, protocol));
    }
    suite.quick("admin-groups-classic/describe-classic-groups", 40, GroupAdminCases::describeClassic);
    suite.quick("admin-groups/offsets-of-a-group-without-members", 30, GroupAdminCases::simpleGroup);
    suite.quick("admin-groups/unknown-group", 30, GroupAdminCases::unknown);
    suite.full("admin-groups/share-group", 60, GroupAdminCases::share);
    suite.full("admin-groups/streams-group-methods", 30, GroupAdminCases::streams);
  }

  private static KafkaConsumer<String, String> member(Context context, String protocol, String topic) throws Exception {
    KafkaConsumer<String, String> consumer = ConsumerCases.inGroup(context, protocol,
        "group.instance.id", "instance", "client.id", "client-of-" + context.id);
    consumer.subscribe(List.of(topic));
    Context.until("membership", 20, () -> {
      consumer.poll(Duration.ofMillis(50));
      return !consumer.assignment().isEmpty();
    });
    return consumer;
  }

  private static void describe(Context context, String protocol) throws Exception {
    String topic = context.topic(2);
    KafkaConsumer<String, String> consumer = member(context, protocol, topic);
    Context.until("it is stable", 10, () -> {
      consumer.poll(Duration.ofMillis(50));
      return Context.get(context.admin().describeConsumerGroups(List.of(context.id)).all()).get(context.id)
          .groupState() == GroupState.STABLE;
    });
    ConsumerGroupDescription found = Context.get(context.admin().describeConsumerGroups(List.of(context.id),
        new DescribeConsumerGroupsOptions().includeAuthorizedOperations(true)).all()).get(context.id);
    Context.equal(protocol.equals("classic") ? GroupType.CLASSIC : GroupType.CONSUMER, found.type(), "type");
    Context.equal(protocol.equals("classic") ? "range" : "uniform", found.partitionAssignor(), "assignor");
    Context.check(!found.isSimpleConsumerGroup(), "it is not simple");
    Context.check(AdminCases.brokerIds(context).contains(found.coordinator().id()), "coordinator");
    Context.check(found.authorizedOperations().contains(AclOperation.READ), "operations");
    Context.equal(1, found.members().size(), "members");
    MemberDescription member = found.members().iterator().next();
    Context.equal("client-of-" + context.id, member.clientId(), "client id");
    Context.equal(Optional.of("instance"), member.groupInstanceId(), "instance");
    Context.check(member.host().contains("127.0.0.1"), "host " + member.host());
    Context.equal(Set.of(new TopicPartition(topic, 0), new TopicPartition(topic, 1)),
        member.assignment().topicPartitions(), "assignment");
    Context.equal(consumer.groupMetadata().memberId(), member.consumerId(), "member id");
    if (protocol.equals("consumer")) {
      Context.check(found.groupEpoch().orElse(0) >= 1 && found.targetAssignmentEpoch().orElse(0) >= 1, "epochs");
      Context.equal(Optional.of(true), member.upgraded(), "upgraded");
    }
  }

  private static Optional<GroupListing> listed(Context context, ListGroupsOptions options) throws Exception {
    return Context.get(context.admin().listGroups(options).all()).stream()
        .filter(each -> each.groupId().equals(context.id)).findFirst();
  }

  @SuppressWarnings("removal")
  private static void list(Context context, String protocol) throws Exception {
    KafkaConsumer<String, String> consumer = member(context, protocol, context.topic(1));
    GroupType type = protocol.equals("classic") ? GroupType.CLASSIC : GroupType.CONSUMER;
    GroupType other = protocol.equals("classic") ? GroupType.CONSUMER : GroupType.CLASSIC;
    Context.until("it is stable", 10, () -> {
      consumer.poll(Duration.ofMillis(50));
      return listed(context, new ListGroupsOptions().inGroupStates(Set.of(GroupState.STABLE))).isPresent();
    });
    GroupListing found = listed(context, new ListGroupsOptions()).orElseThrow();
    Context.equal(Optional.of(type), found.type(), "type");
    Context.equal("consumer", found.protocol(), "protocol type");
    Context.equal(Optional.of(GroupState.STABLE), found.groupState(), "state");
    Context.check(listed(context, new ListGroupsOptions().withTypes(Set.of(type))).isPresent(), "by its type");
    Context.check(listed(context, new ListGroupsOptions().withTypes(Set.of(other))).isEmpty(), "not by the other");
    Context.check(listed(context, new ListGroupsOptions().inGroupStates(Set.of(GroupState.EMPTY))).isEmpty(), "not empty");
    Context.check(listed(context, ListGroupsOptions.forConsumerGroups()).isPresent(), "among consumer groups");
    Context.check(Context.get(context.admin().listConsumerGroups().all()).stream()
        .anyMatch(each -> each.groupId().equals(context.id)), "by the old method");
    consumer.commitSync(Map.of(consumer.assignment().iterator().next(), new OffsetAndMetadata(0)));
    leave(consumer);
    Context.until("it is empty", 15, () ->
        listed(context, new ListGroupsOptions().inGroupStates(Set.of(GroupState.EMPTY))).isPresent());
  }

  private static void leave(KafkaConsumer<String, String> consumer) {
    consumer.close(org.apache.kafka.clients.consumer.CloseOptions.groupMembershipOperation(
        org.apache.kafka.clients.consumer.CloseOptions.GroupMembershipOperation.LEAVE_GROUP));
  }

  private static void offsets(Context context, String protocol) throws Exception {
    Admin admin = context.admin();
    String topic = context.topic(3);
    TopicPartition zero = new TopicPartition(topic, 0);
    TopicPartition one = new TopicPartition(topic, 1);
    TopicPartition two = new TopicPartition(topic, 2);
    KafkaConsumer<String, String> consumer = member(context, protocol, topic);
    consumer.commitSync(Map.of(zero, new OffsetAndMetadata(5, Optional.of(0), "m"), one, new OffsetAndMetadata(6)));
    Map<TopicPartition, OffsetAndMetadata> all = Context.get(
        admin.listConsumerGroupOffsets(context.id).partitionsToOffsetAndMetadata());
    Context.equal(Set.of(zero, one), all.keySet(), "partitions with offsets");
    Context.equal(new OffsetAndMetadata(5, Optional.of(0), "m"), all.get(zero), "with epoch and metadata");
    var asked = Context.get(admin.listConsumerGroupOffsets(
        Map.of(context.id, new ListConsumerGroupOffsetsSpec().topicPartitions(List.of(zero, two))),
        new ListConsumerGroupOffsetsOptions().requireStable(true)).partitionsToOffsetAndMetadata());
    Context.equal(null, asked.get(two), "a partition without one");
    Context.equal(5L, asked.get(zero).offset(), "a partition with one");
    Context.fails(GroupSubscribedToTopicException.class, () ->
        Context.get(admin.deleteConsumerGroupOffsets(context.id, Set.of(zero)).all()));
    Context.fails(UnknownMemberIdException.class, () ->
        Context.get(admin.alterConsumerGroupOffsets(context.id, Map.of(zero, new OffsetAndMetadata(1))).all()));
    leave(consumer);
    Context.get(admin.alterConsumerGroupOffsets(context.id,
        Map.of(zero, new OffsetAndMetadata(1), two, new OffsetAndMetadata(9))).all());
    Context.get(admin.deleteConsumerGroupOffsets(context.id, Set.of(one)).all());
    all = Context.get(admin.listConsumerGroupOffsets(context.id).partitionsToOffsetAndMetadata());
    Context.equal(Map.of(zero, new OffsetAndMetadata(1), two, new OffsetAndMetadata(9)), all, "offsets at the end");
    // A new member goes on where the admin put the group.
    context.fill(topic, 0, 0, 3);
    KafkaConsumer<String, String> next = ConsumerCases.inGroup(context, protocol);
    next.subscribe(List.of(topic));
    Context.equal(List.of("0-1", "0-2"), Context.values(Context.read(next, 2, 20)), "records from there on");
  }

  private static void delete(Context context, String protocol) throws Exception {
    Admin admin = context.admin();
    String topic = context.topic(1);
    KafkaConsumer<String, String> consumer = member(context, protocol, topic);
    consumer.commitSync(Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(5)));
    Context.fails(GroupNotEmptyException.class, () -> Context.get(admin.deleteConsumerGroups(List.of(context.id)).all()));
    leave(consumer);
    Context.get(admin.deleteConsumerGroups(List.of(context.id)).all());
    Context.check(listed(context, new ListGroupsOptions()).isEmpty(), "it is gone");
    Context.fails(GroupIdNotFoundException.class, () ->
        Context.get(admin.deleteConsumerGroups(List.of(context.id)).all()));
  }

  private static void removeMembers(Context context, String protocol) throws Exception {
    Admin admin = context.admin();
    KafkaConsumer<String, String> consumer = member(context, protocol, context.topic(1));
    Context.fails(UnknownMemberIdException.class, () -> Context.get(admin.removeMembersFromConsumerGroup(context.id,
        new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove("nobody")))).all()));
    Context.get(admin.removeMembersFromConsumerGroup(context.id,
        new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove("instance")))).all());
    Context.until("no members", 10, () -> Context.get(admin.describeConsumerGroups(List.of(context.id)).all())
        .get(context.id).members().isEmpty());
    try {
      consumer.close();
    } catch (Exception fenced) {
      // It was put out: it may say so.
    }
  }

  private static void describeClassic(Context context) throws Exception {
    KafkaConsumer<String, String> consumer = member(context, "classic", context.topic(1));
    var found = Context.get(context.admin().describeClassicGroups(List.of(context.id)).all()).get(context.id);
    Context.equal("consumer", found.protocol(), "protocol type");
    Context.equal("range", found.protocolData(), "assignor");
    Context.equal(1, found.members().size(), "members");
    Context.equal("Stable", found.state().toString(), "state");
    consumer.close();
  }

  private static void simpleGroup(Context context) throws Exception {
    Admin admin = context.admin();
    String topic = context.topic(1);
    TopicPartition at = new TopicPartition(topic, 0);
    Context.get(admin.alterConsumerGroupOffsets(context.id, Map.of(at, new OffsetAndMetadata(3, "by hand"))).all());
    Context.check(listed(context, new ListGroupsOptions()).orElseThrow().isSimpleConsumerGroup(), "it is simple");
    ConsumerGroupDescription found = Context.get(admin.describeConsumerGroups(List.of(context.id)).all()).get(context.id);
    Context.equal(GroupState.EMPTY, found.groupState(), "state");
    Context.equal("by hand", Context.get(admin.listConsumerGroupOffsets(context.id).partitionsToOffsetAndMetadata())
        .get(at).metadata(), "metadata");
    Context.get(admin.deleteConsumerGroupOffsets(context.id, Set.of(at)).all());
    Context.until("no offsets", 10, () ->
        Context.get(admin.listConsumerGroupOffsets(context.id).partitionsToOffsetAndMetadata()).isEmpty());
  }

  private static void unknown(Context context) throws Exception {
    Admin admin = context.admin();
    Context.fails(GroupIdNotFoundException.class, () ->
        Context.get(admin.describeConsumerGroups(List.of(context.id)).all()));
    Context.fails(GroupIdNotFoundException.class, () ->
        Context.get(admin.deleteConsumerGroups(List.of(context.id)).all()));
    Context.equal(Map.of(), Context.get(admin.listConsumerGroupOffsets(context.id).partitionsToOffsetAndMetadata()),
        "offsets of an unknown group");
  }

  /** Share groups: a consumer, then what Admin knows of them. */
  private static void share(Context context) throws Exception {
    Admin admin = context.admin();
    String topic = context.topic(1);
    var group = new org.apache.kafka.common.config.ConfigResource(
        org.apache.kafka.common.config.ConfigResource.Type.GROUP, context.id);
    context.fill(topic, 0, 0, 10);
    try {
      java.util.Collection<org.apache.kafka.clients.admin.AlterConfigOp> ops = List.of(
          new org.apache.kafka.clients.admin.AlterConfigOp(new org.apache.kafka.clients.admin.ConfigEntry(
              "share.auto.offset.reset", "earliest"), org.apache.kafka.clients.admin.AlterConfigOp.OpType.SET));
      Context.get(admin.incrementalAlterConfigs(Map.of(group, ops)).all());
      KafkaShareConsumer<String, String> consumer = context.closing(new KafkaShareConsumer<>(Context.map(
          "bootstrap.servers", context.bootstrap, "group.id", context.id), new StringDeserializer(), new StringDeserializer()));
      consumer.subscribe(List.of(topic));
      int[] count = {0};
      Context.until("ten records", 30, () -> {
        count[0] += consumer.poll(Duration.ofMillis(100)).count();
        return count[0] >= 10;
      });
      consumer.commitSync();
      Context.equal(1, Context.get(admin.describeShareGroups(List.of(context.id)).all()).get(context.id).members().size(),
          "members");
      consumer.close();
    } catch (UnsupportedVersionException absent) {
      throw new Suite.Skipped("the broker does not serve share groups");
    }
    Context.until("offsets", 20, () -> Context.get(admin.listShareGroupOffsets(Map.of(context.id,
        new org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec())).all()).get(context.id).size() == 1);
    TopicPartition at = new TopicPartition(topic, 0);
    Context.get(admin.alterShareGroupOffsets(context.id, Map.of(at, 2L)).all());
    Context.get(admin.deleteShareGroupOffsets(context.id, Set.of(topic)).all());
    Context.get(admin.deleteShareGroups(List.of(context.id)).all());
  }

  private static void streams(Context context) throws Exception {
    Admin admin = context.admin();
    Context.fails(GroupIdNotFoundException.class, () ->
        Context.getIfServed(admin.describeStreamsGroups(List.of(context.id)).all()));
    Context.equal(Map.of(), Context.get(admin.listStreamsGroupOffsets(Map.of(context.id,
        new org.apache.kafka.clients.admin.ListStreamsGroupOffsetsSpec())).partitionsToOffsetAndMetadata(context.id)),
        "offsets");
    Context.fails(GroupIdNotFoundException.class, () ->
        Context.get(admin.deleteStreamsGroups(List.of(context.id)).all()));
  }
}

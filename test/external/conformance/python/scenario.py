"""One scenario for every Python client: codecs, commits, a rebalance under load, transactions, admin.

A client is described by an adapter (see `Adapter`); its cases are printed as lines:

    case NAME pass|fail|skip MILLISECONDS [REASON]

    python kafka_python.py --bootstrap HOST:PORT [--names FILE] [--list]
"""

import os
import sys
import threading
import time
import traceback

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
PARTITIONS = 6
CASE_TIMEOUT_S = 120


class Skipped(Exception):
    """A case that this client cannot be given."""


class Adapter:
    """What the scenario needs of a client. Offsets are ints; -1 where nothing is committed."""

    name = ""
    codecs = CODECS
    protocols = ["classic"]
    admin_cases = {}

    def connect(self, address): raise NotImplementedError
    def close(self): raise NotImplementedError
    def create_topic(self, topic, partitions): raise NotImplementedError
    def delete_topic(self, topic): raise NotImplementedError
    def list_topics(self): raise NotImplementedError
    def send(self, topic, partition, values, codec): raise NotImplementedError
    def end_offset(self, topic, partition): raise NotImplementedError
    def join(self, group, topic, take, protocol="classic", read_committed=True):
        """A member: `take(partition, offset, value)` for each record, then its commit. Has `leave()`."""
        raise NotImplementedError
    def transactional(self, transactional_id):
        """Has begin(), send(topic, partition, values), commit(), abort(), close()."""
        raise NotImplementedError
    def transform(self, transactional_id, topic, output, count): raise NotImplementedError
    def describe_group(self, group): raise NotImplementedError
    def list_groups(self): raise NotImplementedError
    def delete_group(self, group): raise NotImplementedError
    def committed(self, group, topic, partitions): raise NotImplementedError


class PollingMember:
    """A member on a thread of its own, for clients that are asked for records."""

    def __init__(self, poll, commit, close, take):
        self._stopping = threading.Event()
        self._failure = None
        self._thread = threading.Thread(target=self._run, args=(poll, commit, close, take), daemon=True)
        self._thread.start()

    def _run(self, poll, commit, close, take):
        try:
            while not self._stopping.is_set():
                records = poll()
                for record in records:
                    take(*record)
                if records:
                    commit()
            close()
        except Exception as error:
            self._failure = error
            traceback.print_exc()

    def leave(self):
        self._stopping.set()
        self._thread.join(60)
        if self._failure is not None:
            raise self._failure


def check(holds, what):
    if not holds:
        raise AssertionError(what)


def equal(actual, expected, what):
    if actual != expected:
        raise AssertionError(f"{what}: expected {str(expected)[:200]}, found {str(actual)[:200]}")


def until(what, seconds, holds):
    deadline = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > deadline:
            raise AssertionError(f"not in {seconds} s: {what}")
        time.sleep(0.02)


def fails(what, body):
    try:
        body()
    except Exception as error:
        return error
    raise AssertionError(f"{what} succeeded")


def cases_of(client):
    cases = {}

    def add(name, body):
        cases[f"{client.name}/{name}"] = body

    for codec in CODECS:
        add(f"codec-{codec}", lambda topic, codec=codec: round_trip(client, topic, codec))
    for protocol in client.protocols:
        add(f"commits-{protocol}", lambda topic, protocol=protocol: commits(client, topic, protocol))
        add(f"rebalance-under-load-{protocol}", lambda topic, protocol=protocol: rebalance(client, topic, protocol))
        add(f"group-admin-{protocol}", lambda topic, protocol=protocol: group_admin(client, topic, protocol))
    add("transactions", lambda topic: transactions(client, topic))
    add("transactions-fencing", lambda topic: fencing(client, topic))
    add("consume-transform-produce", lambda topic: transformed(client, topic))
    add("topic-admin", lambda topic: topic_admin(client, topic))
    for name, body in client.admin_cases.items():
        add(f"admin-{name}", body)
    return cases


def read_all(client, topic, count, read_committed):
    """Reads with a group of its own until `count` records came; there must be no more."""
    records = []
    group = f"{topic}-reader-{time.monotonic_ns()}"
    member = client.join(group, topic, lambda *record: records.append(record), read_committed=read_committed)
    until(f"{count} records of {topic}", 30, lambda: len(records) >= count)
    time.sleep(0.2)
    member.leave()
    equal(len(records), count, f"records of {topic}")
    return sorted(records)


def round_trip(client, topic, codec):
    if codec not in client.codecs:
        raise Skipped(f"the client was built without {codec}")
    client.create_topic(topic, 1)
    values = [f"{codec} grüße {index} ".ljust(200, "x") for index in range(500)]
    client.send(topic, 0, values[:1], codec)
    client.send(topic, 0, values[1:], codec)
    read = read_all(client, topic, len(values), True)
    equal([record[2] for record in read], values, "values")
    equal([record[1] for record in read], list(range(len(values))), "offsets")


def commits(client, topic, protocol):
    client.create_topic(topic, 1)
    group = f"{topic}-group"
    values = [f"v{index}" for index in range(60)]
    client.send(topic, 0, values[:40], "none")
    taken = []

    def take(_partition, _offset, value):
        taken.append(value)

    first = client.join(group, topic, take, protocol)
    until("the first 40", 30, lambda: len(taken) == 40)
    until("their commit", 10, lambda: client.committed(group, topic, 1) == [40])
    first.leave()
    client.send(topic, 0, values[40:], "none")
    second = client.join(group, topic, take, protocol)
    until("the rest", 30, lambda: len(taken) >= 60)
    until("its commit", 10, lambda: client.committed(group, topic, 1) == [60])
    second.leave()
    equal(taken, values, "each record once, in order")


def rebalance(client, topic, protocol):
    """Members come and go while records flow: all are taken, and the commits end where the log does."""
    client.create_topic(topic, PARTITIONS)
    group = f"{topic}-group"
    taken = {}

    def take(_partition, _offset, value):
        taken[value] = taken.get(value, 0) + 1

    members = [client.join(group, topic, take, protocol)]
    producing = threading.Event()
    producing.set()
    sent = [0]

    def produce():
        while producing.is_set():
            client.send(topic, sent[0] // 10 % PARTITIONS, [f"m{sent[0] + at}" for at in range(10)], "none")
            sent[0] += 10
            time.sleep(0.015)

    producer = threading.Thread(target=produce, daemon=True)
    producer.start()

    def progress(more):
        goal = len(taken) + more
        until(f"{goal} records taken", 40, lambda: len(taken) >= goal)

    try:
        for _ in range(2):
            progress(100)
            members.append(client.join(group, topic, take, protocol))
            progress(150)
            members.pop(0).leave()
        members.append(client.join(group, topic, take, protocol))
        progress(100)
    finally:
        producing.clear()
        producer.join(30)
    until("all records taken", 40, lambda: len(taken) == sent[0])
    ends = [client.end_offset(topic, partition) for partition in range(PARTITIONS)]
    until("commits at the end of the log", 20, lambda: client.committed(group, topic, PARTITIONS) == ends)
    for member in members:
        member.leave()
    equal([at for at in range(sent[0]) if f"m{at}" not in taken], [], "records that nobody took")


def group_admin(client, topic, protocol):
    client.create_topic(topic, 2)
    group = f"{topic}-group"
    client.send(topic, 0, ["a", "b"], "none")
    taken = []
    member = client.join(group, topic, lambda *record: taken.append(record), protocol)
    until("two records", 30, lambda: len(taken) == 2)
    until("a stable group of one", 15, lambda: client.describe_group(group) == ("stable", 1))
    check(group in client.list_groups(), "the group is listed")
    if client.delete_group is None:
        member.leave()
        until("an empty group", 15, lambda: client.describe_group(group) == ("empty", 0))
        return
    fails("deleting a group with a member", lambda: client.delete_group(group))
    member.leave()
    until("an empty group", 15, lambda: client.describe_group(group) == ("empty", 0))
    client.delete_group(group)
    check(group not in client.list_groups(), "the deleted group is not listed")


def transactions(client, topic):
    client.create_topic(topic, 2)
    producer = client.transactional(f"{topic}-id")
    expected = []
    for round_ in range(12):
        producer.begin()
        producer.send(topic, 0, [f"{round_}-a", f"{round_}-b"])
        producer.send(topic, 1, [f"{round_}-c"])
        if round_ % 3 == 1:
            producer.abort()
        else:
            producer.commit()
            expected += [f"{round_}-a", f"{round_}-b", f"{round_}-c"]
    producer.close()
    equal(sorted(record[2] for record in read_all(client, topic, len(expected), True)), sorted(expected), "committed")
    read_all(client, topic, 36, False)


def fencing(client, topic):
    """A second producer of the same id ends the first one's transaction; the first is told."""
    client.create_topic(topic, 1)
    first = client.transactional(f"{topic}-id")
    first.begin()
    first.send(topic, 0, ["zombie"])
    second = client.transactional(f"{topic}-id")
    second.begin()
    second.send(topic, 0, ["kept"])
    second.commit()
    fails("a commit of the producer that was fenced", first.commit)
    try:
        first.close()
    except Exception as error:
        print(f"-- closing the producer that was fenced: {error}", file=sys.stderr)
    second.close()
    equal([record[2] for record in read_all(client, topic, 1, True)], ["kept"], "what is committed")


def transformed(client, topic):
    output = f"{topic}-out"
    client.create_topic(topic, 1)
    client.create_topic(output, 1)
    values = [f"v{index}" for index in range(50)]
    client.send(topic, 0, values, "none")
    client.transform(f"{topic}-id", topic, output, len(values))
    read = read_all(client, output, len(values), True)
    equal([record[2] for record in read], [f"out {value}" for value in values], "results, each once")
    equal(client.committed(f"{topic}-id-group", topic, 1), [len(values)], "offsets of the transactions")


def topic_admin(client, topic):
    client.create_topic(topic, 3)
    until("the topic is listed", 10, lambda: topic in client.list_topics())
    fails("a second creation", lambda: client.create_topic(topic, 3))
    client.send(topic, 2, ["a", "b", "c"], "none")
    equal(client.end_offset(topic, 2), 3, "end offset")
    equal(client.end_offset(topic, 0), 0, "end offset of another partition")
    client.delete_topic(topic)
    until("the topic is gone", 10, lambda: topic not in client.list_topics())


def run_case(name, body):
    begun = time.monotonic()
    topic = "".join(letter if letter.isalnum() else "-" for letter in name) + f"-{os.getpid()}"
    outcome = ["fail", f"not done in {CASE_TIMEOUT_S} s"]

    def run():
        try:
            body(topic)
            outcome[:] = ["pass", ""]
        except Skipped as reason:
            outcome[:] = ["skip", str(reason)]
        except Exception as error:
            traceback.print_exc()
            outcome[:] = ["fail", f"{type(error).__name__}: {error}".replace("\n", " ")[:400]]

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    thread.join(CASE_TIMEOUT_S)
    verdict, reason = outcome
    elapsed = int((time.monotonic() - begun) * 1000)
    print(f"case {name} {verdict} {elapsed} {reason}".rstrip(), flush=True)


def run_scenario(client):
    args = sys.argv[1:]

    def value(flag):
        return args[args.index(flag) + 1] if flag in args else None

    cases = cases_of(client)
    if "--list" in args:
        print("\n".join(cases))
        return
    wanted = None
    if value("--names") is not None:
        with open(value("--names"), encoding="utf-8") as file:
            wanted = set(file.read().split("\n"))
    client.connect(value("--bootstrap"))
    for name, body in cases.items():
        if wanted is None or name in wanted:
            run_case(name, body)
    sys.stdout.flush()
    # Clients of a case that failed keep threads of their own.
    os._exit(0)

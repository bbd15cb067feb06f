"""Tests the Python package with real nodes on loopback. Needs $STARLING_LIB, and the agent in $STARLING."""
import asyncio
import base64
import concurrent.futures
import contextlib
import gc
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import warnings
from unittest import mock

import starling
from starling import Order

SECONDS = 60
OPTIONS = {"bind": "127.0.0.1:0", "gossip_interval": "20ms"}
BINARY = b"\0\xff\0z"
KEYS = [base64.b64encode(bytes([number]) * 16).decode() for number in range(3)]


def wait(condition):
    deadline = time.monotonic() + SECONDS
    while time.monotonic() < deadline:
        with contextlib.suppress(starling.NotReadyError, starling.FailedError):
            if condition():
                return
        time.sleep(0.02)
    raise AssertionError("timed out")


def next_of(node, kind, matches=lambda event: True):
    deadline = time.monotonic() + SECONDS
    while event := node.next_event(deadline - time.monotonic()):
        if isinstance(event, kind) and matches(event):
            return event
    raise AssertionError(f"{node.name} has not reported {kind}")


def descriptors():
    return set(os.listdir("/proc/self/fd"))


class NodeTest(unittest.TestCase):
    def setUp(self):
        self.pool = concurrent.futures.ThreadPoolExecutor(8)
        self.addCleanup(self.pool.shutdown)

    def node(self, name="one", **options):
        node = starling.Node(node_name=name, **OPTIONS | options)
        self.addCleanup(node.close, 0)
        return node

    def pair(self, **options):
        one = self.node(**options)
        two = self.node("two", start_join=[one.address], **options)
        next_of(one, starling.MemberJoin, lambda event: event.member.name == "two")
        return one, two

    def test_missing_or_foreign_library_is_named(self):
        for path in ("/absent/libstarling.so", "libc.so.6"):
            done = subprocess.run(
                [sys.executable, "-Bc", "import starling; starling.Node()"],
                capture_output=True,
                text=True,
                env=os.environ | {"STARLING_LIB": path},
            )
            self.assertRegex(done.stderr, f"LibraryError: cannot load libstarling: .*{path}.*STARLING_LIB")

    def test_errors_raise_their_exception(self):
        node = self.node()
        self.assertRaisesRegex(starling.UnsupportedError, "colour", self.node, colour="red")
        self.assertRaises(starling.InvalidError, self.node, encrypt_key="short")
        self.assertRaises(starling.SystemCallError, self.node, bind=node.address)
        self.assertRaises(starling.FailedError, self.node, start_join="127.0.0.1:1")
        self.assertRaisesRegex(starling.FailedError, "refused", node.join, "127.0.0.1:1")
        self.assertRaises(starling.TooLargeError, node.set_tags, {"key": "x" * 600})
        self.assertRaises(starling.NotFoundError, node.explain, "absent")
        self.assertRaises(starling.NotFoundError, node.send, "absent", b"")
        self.assertRaises(starling.UnsupportedError, node.kv_get, "key")
        self.assertRaises(starling.UnsupportedError, node.subscribe)
        self.assertRaises(starling.UnsupportedError, node.set_meta, b"")
        self.assertRaises(starling.InvalidError, node.broadcast, "cut\0off")
        self.assertRaises(starling.InvalidError, node.query, "name", timeout=2**32 / 1000 + 1)

    def test_tags_and_leave_reach_the_peer(self):
        one, two = self.pair(tags={"role": "a=b"})
        self.assertEqual(
            two.members(),
            [
                starling.Member(each.name, each.address, starling.State.ALIVE, {"role": "a=b"}, b"")
                for each in (one, two)
            ],
        )
        with two:
            two.set_tags({"größe": "\udcff"})
            self.assertEqual(next_of(one, starling.MemberUpdate).member.tags, {"größe": "\udcff"})
            self.assertEqual(one.explain("two")["status"], "alive")
            self.assertGreater(sum(one.counters().values()), 0)
        self.assertEqual(next_of(one, starling.MemberLeave).member.state, starling.State.LEFT)

    def test_stopped_peer_is_suspected_failed_and_pruned(self):
        one, two = self.pair(probe_interval="100ms", probe_timeout="50ms")
        self.assertFalse(two.close(0))
        self.assertEqual(next_of(one, starling.MemberSuspect, lambda event: event.name == "two").sender, "one")
        self.assertEqual(next_of(one, starling.MemberFailed).member.name, "two")
        one.force_leave("two", prune=True)
        self.assertEqual(next_of(one, starling.MemberReap).member.name, "two")
        one.leave()
        self.assertRaises(starling.StoppedError, one.join, two.address)

    def test_binary_payloads_arrive_unchanged(self):
        one, two = self.pair()
        for payload, reliable in ((BINARY, False), (BINARY * 50_000, True)):
            one.send("two", payload, reliable=reliable)
            message = next_of(two, starling.Message)
            self.assertEqual((message.sender, message.payload), ("one", payload))
            self.assertEqual(one.broadcast("deploy", payload, coalesce=True), 0)
            event = next_of(two, starling.UserEvent)
            self.assertEqual((event.name, event.payload, event.flags), ("deploy", payload, starling.Flags.COALESCE))

    def test_wait_ready_ends_after_the_join_and_keeps_the_event(self):
        one, two = self.node(kv=True), self.node("two", kv=True, retry_join="127.0.0.1:1")
        one.wait_ready(SECONDS)
        one.kv_set("k", "v")
        self.assertRaises(starling.NotReadyError, two.wait_ready, 0.05)
        two.join(one.address)
        two.wait_ready(SECONDS)
        self.assertEqual(two.kv_get("k"), b"v")
        next_of(two, starling.Ready)

    def test_query_to_no_members_reaches_none(self):
        node = self.node()
        self.assertEqual(node.query("none", members=[], acks=True), starling.QueryResult(set(), {}, 0))
        node.query("all", timeout=0.1)
        self.assertEqual(next_of(node, starling.Query).name, "all")

    def test_burst_arrives_in_order(self):
        node, events = self.node(), [(str(number), BINARY * 100) for number in range(5000)]
        node.broadcast_burst(events)
        received = (next_of(node, starling.UserEvent) for _ in events)
        self.assertEqual([(each.name, each.payload) for each in received], events)
        self.assertRaises(starling.TooLargeError, node.broadcast_burst, [("a", ""), ("n" * 70_000, "")])

    def test_kv_writes_replicate_and_expire(self):
        one, two = self.pair(kv=True)
        one.kv_set("a/long", BINARY * 100)
        one.kv_set("b", "")
        self.assertEqual(next_of(two, starling.KvSet, lambda event: event.key == "b"), starling.KvSet("b", b"", "one"))
        wait(lambda: two.kv_list("a/") == {"a/long": BINARY * 100})
        self.assertEqual([two.kv_get(key) for key in ("a/long", "b", "c")], [BINARY * 100, b"", None])
        two.kv_delete("b")
        self.assertEqual(next_of(one, starling.KvDeleted).key, "b")
        one.kv_set("brief", "1", ttl=1)
        self.assertEqual(next_of(one, starling.KvDeleted).key, "brief")
        one.kv_set("expired", "1", ttl=0)
        self.assertEqual(next_of(one, starling.KvDeleted).key, "expired")

    def test_path_keeps_its_case(self):
        with tempfile.TemporaryDirectory() as directory:
            self.node(data_dir=pathlib.Path(directory, "MyApp")).close(0)
            self.assertEqual(os.listdir(directory), ["MyApp"])

    def test_saved_state_restores_keys_and_peers(self):
        one, two = self.pair(encrypt_key=KEYS[0])
        for node in (one, two):
            node.install_key(KEYS[1], local=True)
        state = two.save_state()
        two.close(0)
        again = self.node("two", bind=two.address, state=state, encrypt_key=KEYS[2])
        self.assertEqual(again.list_keys(local=True), {KEYS[0]: 1, KEYS[1]: 1})
        wait(lambda: len(again.members()) == 2)

    def test_memberlist_mode_exchanges_metadata_broadcasts_and_state(self):
        one, two = (self.node(name, protocol="memberlist", meta=BINARY) for name in ("one", "two"))
        one.set_local_state(BINARY * 2)
        two.join(one.address)
        state = next_of(two, starling.PeerState)
        self.assertEqual((state.payload, state.flags), (BINARY * 2, starling.Flags.JOIN))
        self.assertEqual([(member.meta, member.tags) for member in two.members()], [(BINARY, {})] * 2)
        two.set_meta(b"new")
        self.assertEqual(next_of(one, starling.MemberUpdate).member.meta, b"new")
        two.queue_broadcast(BINARY, key="key")
        self.assertEqual(next_of(one, starling.Message).payload, BINARY)
        self.assertRaises(starling.UnsupportedError, one.broadcast, "name")

    def test_full_queue_counts_drops_and_keeps_newest_keyring(self):
        node = self.node(event_queue_bytes=65536, encrypt_key=KEYS[0], log_level="err")
        next_of(node, starling.MemberJoin)
        time.sleep(1)  # until then, the program counts as reading, and backpressure prevents drops
        for _ in range(100):
            node.broadcast("unread", bytes(10_000))
        node.install_key(KEYS[1], local=True)
        node.use_key(KEYS[1], local=True)
        node.counters()
        kept, dropped, keys = 0, 0, None
        while kept + dropped < 100 or keys != [KEYS[1], KEYS[0]]:
            event = next_of(node, starling.Event)
            kept += isinstance(event, starling.UserEvent)
            dropped += event.count if isinstance(event, starling.Overflow) else 0
            keys = event.keys if isinstance(event, starling.KeysChanged) else keys
        self.assertGreater(dropped, 0)
        self.assertEqual(kept + dropped, 100)

    def data_directory(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        return directory.name

    def reader_of_first_event(self, **options):
        """Returns a node that has waited for requests with the events 1 to 19 unread, and the options for its restart."""
        one = self.node()
        two = self.node("two", start_join=one.address, **options)
        next_of(one, starling.MemberJoin, lambda event: event.member.name == "two")
        one.broadcast_burst((str(number), "") for number in range(20))
        self.assertEqual(next_of(two, starling.UserEvent).name, "0")
        two.query("outlasts a checkpoint", timeout=1.5)
        return two, {"start_join": one.address, "bind": two.address}

    def assert_continues(self, node, repeated=None):
        for number in range(1, 20):
            self.assertEqual(next_of(node, starling.UserEvent, lambda event: event.name != repeated).name, str(number))

    def test_run_after_close_continues_with_the_first_unread_event(self):
        node, options = self.reader_of_first_event(data_dir=(directory := self.data_directory()))
        node.close()
        self.assert_continues(self.node("two", data_dir=directory, **options))

    def test_run_after_a_crash_skips_no_unread_event(self):
        node, options = self.reader_of_first_event(data_dir=(directory := self.data_directory()))
        at_crash = shutil.copytree(directory, self.data_directory(), dirs_exist_ok=True)
        node.close(0)
        self.assert_continues(self.node("two", data_dir=at_crash, **options), repeated="0")

    def test_run_from_a_saved_state_skips_no_unread_event(self):
        node, options = self.reader_of_first_event()
        state = node.save_state()
        node.close(0)
        self.assert_continues(self.node("two", state=state, **options), repeated="0")

    def start_sequencer(self, node, *flags):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        agent = subprocess.Popen(
            [
                os.environ["STARLING"],
                "agent",
                "-node=sequencer",
                "-bind=127.0.0.1:0",
                f"-join={node.address}",
                f"-rpc-addr={directory.name}/rpc",
                "-sequencer=all",
                f"-journal={directory.name}/journal",
                *flags,
            ],
            stdout=subprocess.DEVNULL,
        )
        self.addCleanup(agent.wait)
        self.addCleanup(agent.kill)
        wait(lambda: len(node.members()) == 2)
        return agent

    def test_member_of_a_cell_subscribes_and_publishes_across_cells(self):
        east = self.node(cell="east", tags={"role": "web"}, ordering=True)
        west = self.node("two", cell="west", subscribe=["role=web"], retry_join=[east.address], ordering=True)
        self.start_sequencer(east, "-cell=east", "-view=all")
        west.wait_ready(SECONDS)
        self.assertEqual([member.name for member in west.members()], ["one", "two"])
        with east.subscribe("t", after="oldest") as subscription:
            west.publish("job", order=Order.TOTAL, topic="t", timeout=SECONDS)
            while not (event := subscription.next(SECONDS).event):
                pass
            self.assertEqual(event.name, "job")
        east.broadcast("hello")
        self.assertEqual(next_of(west, starling.UserEvent, lambda event: event.name == "hello").sender, "one")
        east.leave()
        self.assertEqual(next_of(west, starling.MemberLeave).member.name, "one")

    @mock.patch("starling._subscription._TENTATIVE_SECONDS", 0.5)
    def test_paused_subscription_voids_only_the_unconfirmed_event(self):
        def take():
            while not (event := subscription.next(10).event):
                pass
            return event.name, event.flags

        node = self.node(ordering=True, backlog_bytes=1)
        agent = self.start_sequencer(node)
        node.publish("first", order=Order.TOTAL, topic="other", timeout=SECONDS)
        options = {"order": Order.TOTAL, "topic": "t", "optimistic": True, "timeout": SECONDS}
        with node.subscribe("t", optimistic=True) as subscription:
            for name, outcome in (("confirmed", 0), ("lost", starling.Flags.VOID)):
                while delivery := subscription.next(1):
                    self.assertIsNone(delivery.event)
                agent.send_signal(signal.SIGSTOP)
                published = self.pool.submit(node.publish, name, **options)
                self.assertEqual(take(), (name, starling.Flags.TENTATIVE))
                if name == "confirmed":
                    agent.send_signal(signal.SIGCONT)
                    published.result(SECONDS)
                self.assertEqual(take(), (name, outcome))

    def test_subscription_with_full_backlog_loses_nothing_and_resumes_after_commit(self):
        node = self.node(ordering=True, backlog_bytes=3000)
        self.start_sequencer(node)

        def publish(number):
            return node.publish(
                "charge", str(number), order=Order.TOTAL, topic="bill", client_id=str(number), timeout=SECONDS
            )

        def take(subscription):
            while not (delivery := subscription.next(SECONDS)).event:
                self.assertIsNone(delivery.gap)
            return delivery

        with node.subscribe("bill", after="oldest", consumer="billing") as subscription:
            ids = [publish(number).id for number in range(30)]
            self.assertLessEqual(len(subscription._subscription._backlog), 3)
            for expected in ids[:20]:
                delivery = take(subscription)
                self.assertEqual(delivery.event.id, expected)
                node.commit("billing", delivery.cursor)
        self.assertEqual(list(subscription), [])
        self.assertEqual(publish(0), starling.Publication(ids[0], Order.TOTAL, starling.Flags.DUPLICATE))
        with node.subscribe("bill", consumer="billing") as subscription:
            self.assertEqual(take(subscription).event.payload, b"20")

    def test_concurrent_threads_receive_their_own_results(self):
        node = self.node()

        def echo():
            for event in node.events():
                if isinstance(event, starling.Query):
                    node.respond(event, event.payload)

        self.pool.submit(echo)
        payloads = [b"%d" % number for number in range(100)]
        results = self.pool.map(lambda payload: node.query("echo", payload, timeout=SECONDS).responses["one"], payloads)
        self.assertEqual(list(results), payloads)

    def test_with_block_raises_if_no_peer_has_the_writes(self):
        one, two = self.pair(kv=True, broadcast_timeout="1s")
        with self.assertRaises(starling.TimedOutError), one:
            two.close(0)
            one.kv_set("k", "v")

    def test_close_from_another_thread_ends_all_calls_and_frees_descriptors(self):
        def repeat(call, started):
            started.append(call)
            while True:
                call()

        before = descriptors()
        for _ in range(10):
            node, started = self.node(ordering=True), []
            calls = [
                node.members,
                node.counters,
                node.next_event,
                node.subscribe().next,
                lambda: node.query("q", timeout=600),
            ]
            futures = [self.pool.submit(repeat, call, started) for call in calls]
            wait(lambda: len(started) == len(calls))
            list(self.pool.map(node.close, [0, 0]))
            for future in futures:
                self.assertIsInstance(future.exception(SECONDS), starling.ClosedError)
        self.assertEqual(descriptors(), before)

    def test_signal_handler_can_close_the_node(self):
        self.addCleanup(signal.signal, signal.SIGALRM, signal.SIG_DFL)
        for method in ("next_event", "members", "counters") * 5:
            node = self.node()
            signal.signal(signal.SIGALRM, lambda *_: node.close(0))
            signal.setitimer(signal.ITIMER_REAL, 0.01)
            with self.assertRaises(starling.ClosedError):
                while True:
                    getattr(node, method)()

    def test_keyboard_interrupt_leaves_the_node_usable(self):
        self.addCleanup(signal.signal, signal.SIGALRM, signal.SIG_DFL)
        node = self.node()
        signal.signal(signal.SIGALRM, signal.default_int_handler)
        for _ in range(300):
            try:
                signal.setitimer(signal.ITIMER_REAL, 0.001)
                for _ in range(10_000):  # Python discards an interrupt that arrives in a finalizer
                    node.members()
            except KeyboardInterrupt:
                self.assertEqual(len(node.members()), 1)

    def test_keyboard_interrupt_leaks_no_descriptor(self):
        self.addCleanup(signal.signal, signal.SIGALRM, signal.SIG_DFL)
        node = self.node()
        signal.signal(signal.SIGALRM, signal.default_int_handler)
        before = descriptors()
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # finalizers close the interrupted files and coroutines
            for _ in range(500):
                with contextlib.suppress(KeyboardInterrupt):
                    signal.setitimer(signal.ITIMER_REAL, 0.001)
                    for _ in range(10_000):
                        node.next_event(0)
            gc.collect()
        self.assertLessEqual(descriptors(), before)

    def test_slow_consumer_that_makes_requests_loses_no_event(self):
        consumer = self.node("consumer", event_queue_bytes=6 << 20)
        sender = self.node("sender", start_join=consumer.address)
        next_of(consumer, starling.MemberJoin, lambda event: event.member.name == "sender")
        sent = self.pool.submit(lambda: [sender.broadcast(str(number), bytes(100_000)) for number in range(150)])
        for number in range(150):
            self.assertEqual(next_of(consumer, starling.UserEvent).name, str(number))
            consumer.counters()
            time.sleep(0.01)
        sent.result(SECONDS)

    def test_worker_whose_results_exceed_its_queue_loses_no_event(self):
        for job_bytes in (10, 50_000):
            worker = self.node("worker", event_queue_bytes=4 << 20)
            sender = self.node("sender", start_join=worker.address)
            next_of(worker, starling.MemberJoin, lambda event: event.member.name == "sender")
            read = self.pool.submit(next_of, sender, starling.UserEvent, lambda event: event.name == "end")
            sent = self.pool.submit(sender.broadcast_burst, [(str(number), bytes(job_bytes)) for number in range(200)])
            counts = {"sender": 0, "worker": 0}
            while counts["worker"] < 200:
                event = next_of(worker, starling.UserEvent)
                self.assertEqual(event.name, str(counts[event.sender]))
                counts[event.sender] += 1
                if event.sender == "sender":
                    worker.broadcast(event.name, bytes(150_000))
            worker.broadcast("end")
            sent.result(SECONDS)
            read.result(SECONDS)

    def test_own_causal_events_stay_behind_their_unread_cause(self):
        one, two = self.pair(ordering=True, event_queue_bytes=64 << 10)
        with one.subscribe("t") as subscription:
            delivered = (delivery.event.name for delivery in subscription if delivery.event)
            for node, name in zip((two, one, one, one), "abcd"):
                node.publish(name, bytes(2000), order=Order.CAUSAL, topic="t")
                self.assertEqual(next(delivered), name)
        self.assertEqual([next_of(one, starling.UserEvent).name for _ in range(4)], list("abcd"))

    def test_publisher_with_a_window_of_own_events_takes_other_events(self):
        one, two = self.pair(event_queue_bytes=1 << 20)
        two.send("one", "waiting", reliable=True)
        for number in range(200):
            one.broadcast("own", bytes(8000))
            if number >= 10 and isinstance(one.next_event(SECONDS), starling.Message):
                return
        self.fail("the node's own events have starved the message")

    def test_unreferenced_node_releases_its_port(self):
        address = starling.Node(**OPTIONS).address
        gc.collect()
        self.assertEqual(self.node(bind=address).address, address)

    def test_child_process_cannot_use_or_stop_the_node(self):
        node = self.node()
        if (child := os.fork()) == 0:
            try:
                node.close()
                node.members()
            except starling.ForkError:
                os._exit(0)
            finally:
                os._exit(1)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        self.assertEqual(node.explain("one")["status"], "alive")


class AsyncNodeTest(unittest.IsolatedAsyncioTestCase):
    async def node(self, name="one", **options):
        asyncio.get_running_loop().set_debug(False)
        node = await starling.AsyncNode.start(node_name=name, **OPTIONS | options)
        self.addAsyncCleanup(node.close, 0)
        return node

    async def test_tasks_query_two_nodes_on_one_loop(self):
        async def echo(node):
            async for event in node.events():
                if isinstance(event, starling.Query):
                    await node.respond(event, event.payload)

        one, two = await self.node(), await self.node("two")
        self.assertEqual(await two.join(one.address), 1)
        responders = asyncio.gather(echo(one), echo(two))
        payloads = [b"%d" % number for number in range(10)]
        results = await asyncio.gather(
            *(two.query("echo", payload, acks=True, timeout=SECONDS) for payload in payloads)
        )
        self.assertEqual(
            results, [starling.QueryResult({"one", "two"}, {"one": each, "two": each}, 0) for each in payloads]
        )
        await asyncio.gather(one.close(0), two.close(0))
        await asyncio.wait_for(responders, SECONDS)

    async def test_call_wakes_only_the_tasks_that_it_concerns(self):
        node = await self.node(log_level="err")
        readers = [asyncio.create_task(node.next_event()) for _ in range(200)]
        for _ in range(5):
            await node.counters()
        with mock.patch.object(node._handle, "read_until", wraps=node._handle.read_until) as read:
            for _ in range(10):
                await node.broadcast("one")
        self.assertLess(read.call_count, len(readers))
        await node.broadcast_burst([("rest", "")] * len(readers))
        await asyncio.wait_for(asyncio.gather(*readers), SECONDS)

    async def test_more_requests_than_the_library_accepts_are_retried(self):
        node = await self.node(busy_timeout=None)
        self.assertEqual(await asyncio.gather(*(node.broadcast("load") for _ in range(4500))), [0] * 4500)

    async def test_backpressure_raises_after_busy_timeout(self):
        node = await self.node(busy_timeout=0)
        results = await asyncio.gather(*(node.broadcast("load") for _ in range(4500)), return_exceptions=True)
        self.assertEqual(set(map(type, results)), {int, starling.BusyError})

    async def test_cancelled_reader_loses_no_event(self):
        node = await self.node(log_level="err")
        self.assertIsInstance(await node.next_event(SECONDS), starling.MemberJoin)
        self.assertEqual(await node.next_event(SECONDS), starling.Ready())
        self.assertIsNone(await node.next_event(0.01))
        before = descriptors()
        for steps in range(20):
            reader, sender = asyncio.create_task(node.next_event()), asyncio.create_task(node.broadcast(str(steps)))
            for _ in range(steps):
                await asyncio.sleep(0)
            event = await node.next_event(SECONDS) if reader.cancel() else reader.result()
            self.assertEqual(event.name, str(steps))
            await asyncio.wait([reader, sender])
        self.assertEqual(descriptors(), before)

    async def test_subscription_with_full_backlog_keeps_causal_order(self):
        async with await self.node(ordering=True, backlog_bytes=3000) as node:
            with node.subscribe("web") as subscription:
                names = [str(number) for number in range(20)]
                for name in names:
                    await node.publish(name, order=Order.CAUSAL, topic="web")
                async for delivery in subscription:
                    if delivery.event:
                        self.assertEqual(delivery.event.name, names.pop(0))
                    if not names:
                        subscription.close()
        self.assertEqual(names, [])
        self.assertRaises(starling.ClosedError, node.members)


if __name__ == "__main__":
    unittest.main()

"""The etcd journal in real agents: credentials, encryption and key rotation."""
import json

from basics import change_keys
from etcd import PASSWORD, PREFIX, Etcd
from harness import check, expect, expect_equal, new_key
from order import Members, call, publish


@check(90)
def etcd_journal_is_private_and_survives_key_rotation(stage):
    """A sequencer that has only the new key continues the journal. A cluster with another key is refused."""
    etcd, members = Etcd(stage), Members(stage)
    old, new = new_key(), new_key()
    config = {key: value for key, value in etcd.config.items() if key != "etcd_password_file"} | {
        "etcd_password": PASSWORD
    }

    def sequencer(name, key):
        keyring = stage.directory / f"{name}.keys"
        keyring.write_text(json.dumps([key]))
        return members.sequencer(name, config=config | {"keyring_file": str(keyring)})

    first, foreign, second = sequencer("first", old), sequencer("foreign", new_key()), sequencer("second", new)
    first.start()
    expect_equal(publish(first, "pay", "total", b"pay alice 10")[0], "", "the error of the first event")
    foreign.start()
    foreign.expect_logged("the journal is encrypted for other gossip keys")
    for step in (("-install", new), ("-use", new), ("-remove", old)):
        change_keys(stage, first, *step)
    second.start(join=[first])
    stage.wait(
        "the second sequencer can read the journal",
        lambda: ((state := call(second, "stats")[1]["starling"]["sequencer"]).startswith("standby"), state),
        10,
    )
    shown = first.do("info") + foreign.do("info")
    first.kill()
    expect_equal(publish(second, "pay", "total", b"pay bob 20")[0], "", "the error of the second event")

    events = second.do("follow", "-after=0-0", "-count=2", "pay").splitlines()
    expect(
        len(events) == 2 and "pay alice 10" in events[0] and "pay bob 20" in events[1],
        f"the journal has other events: {events}",
    )
    stored = etcd.ctl("get", "--prefix", PREFIX).stdout
    expect(
        "/starling/default/all/record/" in stored and "pay alice" not in stored,
        "etcd has no records, or has them in clear text",
    )
    expect(PASSWORD not in shown + first.log() + second.log() + foreign.log(), "an agent shows the etcd password")

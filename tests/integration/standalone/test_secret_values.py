"""Values that the runner's file marks as secret never leave the host, or reach its disk."""

import pytest

from tests.integration.standalone.fake_node import UNAVAILABLE
from tests.support.processes.process import wait_until

pytestmark = pytest.mark.needs("linux", "python39")

FILE = """
secret_env = ["PGPASSWORD"]

[commands.dump]
script = '''
echo "postgres://app:$PGPASSWORD@db $TOKEN $REGION"
echo postgres://app:hunter%2F2%20two@db
for value in "$PGPASSWORD" "$TOKEN" "$1"; do printf %s "$value" | base64; done
'''
env = { PGPASSWORD = "hunter/2 two", TOKEN = "second-value", REGION = "eu" }
secret_env = ["TOKEN"]
allow_args = [".*"]
"""
MASKED = "postgres://app:***@db *** eu\npostgres://app:***@db\n***\n***\n***\n"


def test_secrets_and_their_encodings_are_masked_before_the_spool(host, node):
    host.config.write_text(FILE)
    node.before["output"] = UNAVAILABLE
    host.start([node.url], node.key)
    run = node.offer("dump", args=["of-the-job"], mask=["of-the-job"])
    host.wait_for_log("run.ended")
    (spool,) = wait_until(lambda: list(host.state.glob("*.output")), "the output is on disk")
    assert spool.read_bytes().endswith(MASKED.encode())
    node.before.clear()
    assert (run.wait()["exit_code"], run.output) == (0, MASKED)

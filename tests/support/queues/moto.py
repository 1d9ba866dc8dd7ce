"""`moto_server`, a mock of AWS, on a free loopback port."""

import os
import re
import subprocess
import sys
import threading
from contextlib import contextmanager
from dataclasses import dataclass

import botocore.session
import httpx
from botocore.config import Config

ISOLATED = {
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
}
"""Environment variables that keep botocore from looking for the machine's credentials."""


@dataclass
class Moto:
    url: str
    region: str = "us-east-1"
    access_key_id: str = "AKIAIOSFODNN7EXAMPLE"
    secret_access_key: str = "moto-secret-access-key"

    def client(self, service):
        return botocore.session.get_session().create_client(
            service,
            endpoint_url=self.url,
            region_name=self.region,
            aws_access_key_id=self.access_key_id,
            aws_secret_access_key=self.secret_access_key,
            config=Config(proxies={}),
        )

    def check_signatures(self):
        """From now on, accept only requests signed with keys that its IAM or STS issued."""
        url = f"{self.url}/moto-api/reset-auth"
        httpx.post(url, content="0", trust_env=False, timeout=60).raise_for_status()


@contextmanager
def moto_server():
    with subprocess.Popen(
        [sys.executable, "-m", "moto.server", "-H", "127.0.0.1", "-p", "0"],
        env=os.environ | ISOLATED,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        drain = threading.Thread(target=process.stdout.read)
        try:
            output = ""
            while not (found := re.search(r"Running on (http://127\.0\.0\.1:\d+)", output)):
                line = process.stdout.readline()
                assert line, f"moto_server did not start:\n{output}"
                output += line
            drain.start()
            yield Moto(found[1])
        finally:
            process.kill()
            if drain.is_alive():
                drain.join()

"""``tocsin watch kubernetes`` rejects what cannot work before it connects to anything."""

import pytest

from tests.support.processes.process import clean_environment, free_port, run_tocsin

NO_SERVER = """
current-context: a
contexts: [{name: a, context: {cluster: a}}]
clusters: [{name: a, cluster: {}}]
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("option", "kubeconfig", "message"),
    [
        ("--interval=1h", "", "--interval: 1h is not between 1s and 10m"),
        ("--timezone=Mars/Base", "", "--timezone: "),
        ("--context=b", NO_SERVER, "cannot use "),
        ("--context=a", NO_SERVER, "cannot use "),
        ("--context=a", "token: [hunter2", "it is malformed"),
    ],
)
def test_a_wrong_setting_is_a_usage_error(tmp_path, option, kubeconfig, message):
    (file := tmp_path / "kubeconfig").write_text(kubeconfig)
    env = clean_environment({"TOCSIN_SERVER": f"http://127.0.0.1:{free_port()}"})
    result = run_tocsin("watch", "kubernetes", f"--kubeconfig={file}", option, env=env)
    assert result.returncode == 2, result.stdout
    assert message in result.stdout
    assert "hunter2" not in result.stdout

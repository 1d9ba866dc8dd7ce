"""The Kubernetes watcher uses the context that it is given, not the current one."""

import json

from tests.support.processes.process import clean_environment, run_tocsin


def test_an_unknown_context_is_refused(tmp_path):
    config = {
        "current-context": "shop",
        "contexts": [{"name": "shop", "context": {"cluster": "shop"}}],
        "clusters": [{"name": "shop", "cluster": {}}],
    }
    (file := tmp_path / "kubeconfig").write_text(json.dumps(config))
    options = "--name=shop", f"--kubeconfig={file}", "--context=staging"
    done = run_tocsin("watch", "kubernetes", *options, env=clean_environment({}))
    assert (done.returncode, "staging" in done.stdout) == (2, True), done.stdout

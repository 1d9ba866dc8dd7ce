"""A script that tests the response's status becomes a job that accepts the same statuses."""

import subprocess
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest

from tocsin.importers.errors import Untranslatable
from tocsin.importers.shell.command import parse_script_call

STATUS = "s=$(curl -s -o /dev/null -w '%{http_code}' $URL)\n"
BOTH = 'r="$(curl -s -w "\\n%{http_code}" \\\n "$URL")"\n'
URL = {"URL": "https://a.example"}


@pytest.fixture(scope="module")
def origin():
    """A server that responds with the status in the path."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response_only(int(self.path[1:]))
            self.end_headers()
            self.wfile.write(b"" if self.path == "/204" else b'{\n"sent": 1}')

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = Thread(target=server.serve_forever, args=[0.01])
        thread.start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()
        thread.join()


@pytest.mark.slow
@pytest.mark.needs("curl")
@pytest.mark.parametrize(
    ("script", "success"),
    [
        (STATUS + 'test "$s" = 200', ["200"]),
        (STATUS + 'if [ "$s" -lt 200 ] || [ "$s" -ge 300 ]; then exit 1; fi', ["200-299"]),
        (STATUS + "[[ $s == 2* || $s -gt 400 && $s -le 404 ]]", ["200-299", "401-404"]),
        (STATUS + "[[ ! ! $s == [2-3]0? ]]", ["200-209", "300-309"]),
        (STATUS + "if ! [ $s = 200 -o $s = 204 ]\nthen\n exit 1\nfi\necho ok", ["200", "204"]),
        (STATUS + "[ $s -ge 400 ] && { echo no; exit 1; }\necho ok", ["200-399"]),
        (
            STATUS + "if [ $s = 200 ]; then :; elif [ $s = 404 ]; then :; else false; fi",
            ["200", "404"],
        ),
        (STATUS.replace("-s", "-sf") + "[ $s != 302 ]", ["200-301", "303-399"]),
        (STATUS.replace(")", ' || echo "000")') + "[ ! $s -ne 204 ]", ["204"]),
        (BOTH + """s=$(echo "$r" | tail -n1); b=$(echo "$r" | sed '$d'); [ $s = 200 ]""", ["200"]),
        (BOTH + '[ "$(tail -n 1 <<< "$r")" = 200 ]', ["200"]),
        (BOTH + "s=${r##*$'\\n'}; echo \"${r%$'\\n'*}\"; [ $s = 200 ]", ["200"]),
        ("r=$(curl -sw '%{http_code}' $URL); [ ${r: -3} = 200 ]", ["200"]),
        ('[ -n "$URL" ] || { echo unset; exit 1; }\n' + STATUS + "[ $s = 200 ]", ["200"]),
    ],
)
def test_the_job_succeeds_when_the_script_does_in_bash(origin, script, success):
    assert parse_script_call(script, URL, shell_options="-e").success == success
    for status in ("200", "204", "302", "404", "500"):
        env = {"URL": f"{origin}/{status}", "PATH": "/usr/bin:/bin"}
        real = subprocess.run(["bash", "-ec", script], env=env, capture_output=True, check=False)
        assert (real.returncode == 0) == any(rule[:3] <= status <= rule[-3:] for rule in success)


@pytest.mark.parametrize("ending", ["echo $s", "[ $s = 200 ] || echo failed"])
def test_a_status_that_is_only_logged_leaves_the_default(ending):
    assert parse_script_call(STATUS + ending, URL).success is None


def test_a_scheduler_retries_the_statuses_that_the_script_rejects():
    call = parse_script_call(STATUS + "[ $s -lt 500 ]", URL)
    assert call.with_scheduler_retries(2).retry["on"] == ["500-599"]


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        (STATUS + "if [ $s = 000 ]; then ./restart; fi", "it also runs 'restart'"),
        (STATUS + "true || x=$(echo $s | sed 'w /srv/state')", "it computes"),
        (STATUS + 'x=$(echo "`reboot`" | tail -n1)', "it computes"),
        (STATUS + "[ $s = 200 ] && echo $s > /srv/state", "it writes the file /srv/state"),
        (STATUS + "if true; then echo $s; fi > /srv/state", "it writes the file /srv/state"),
        (STATUS + "[ $s = $EXPECTED ]", "a test depends on"),
        (STATUS + "[[ $s == 2[[0]* ]]", "is not supported"),
        (STATUS + f"[[ $s == 2{'*' * 100} ]]", "is not supported"),
        (STATUS + f"a={'a' * 100}; echo {'$a' * 90}; [ $s = 200 ]", "over 8,192 characters"),
        (STATUS + "[ $s = 999 ]", "no status"),
        (STATUS + "if [ $s = 200 ]; then echo", "'fi'"),
        (STATUS + "curl $URL/$s", "more than one request"),
        (BOTH + '[ "$(echo "$r" | jq -r .ok)" = true ]', "other than the response's status"),
        (BOTH + '[ "$(echo $r | tail -n1)" = 200 ]', "other than the response's status"),
        ("r=$(curl -w '%{http_code}' $URL); [ $r = 200 ]", "other than the response's status"),
        ('[ -n "$ENABLED" ] || exit 0; curl $URL', "a test depends on"),
        ('[ -z "$URL" ] || exit 0; curl $URL', "ends before its request"),
        ('[ -z "$URL" ] && curl $URL', "conditional"),
        ("if [ -f /run/lock ]; then exit; fi; curl $URL", "is not supported"),
    ],
)
def test_a_script_that_does_more_than_test_the_status_is_refused(script, reason):
    with pytest.raises(Untranslatable, match=reason):
        parse_script_call(script, URL)

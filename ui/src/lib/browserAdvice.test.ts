import { expect, test } from "vitest";
import { forBrowser } from "./browserAdvice";

test.each([
  [
    "a secret has a page",
    "create it with `tocsin secrets set TOKEN`",
    "create it on the Secrets page",
  ],
  [
    "a secret in a body needs a permission",
    "store it before applying: tocsin secrets set KEY --in-body",
    "store it before applying: add KEY on the Secrets page, and allow it in a job's body",
  ],
  ["runners have a page", "see 'tocsin runners list'", "see the Runners page"],
  [
    "a job has a page",
    "stays paused; see 'tocsin jobs resume'",
    "stays paused; you can resume it on its page",
  ],
  [
    "each variable is named, without shell quotes",
    "pass --set A=VALUE --set 'b[0]=VALUE'",
    "enter A=VALUE and b[0]=VALUE under Variables",
  ],
  [
    "the form has no earlier import",
    "is also a; to keep the names of an earlier import, pass --existing FILE",
    "is also a",
  ],
  [
    "the server may allow the host already",
    "and need --egress-allow db:80",
    "and their egress rules must allow db:80",
  ],
  [
    "a command for the job's own host stays",
    "change its command to: tocsin exec --monitor a -- helm --set a=b",
    "change its command to: tocsin exec --monitor a -- helm --set a=b",
  ],
])("%s", (_, message, expected) => {
  expect(forBrowser(message)).toBe(expected);
});

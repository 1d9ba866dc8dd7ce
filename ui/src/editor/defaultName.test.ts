import { expect, it } from "vitest";
import { defaultJobName } from "./defaultName";

it.each([
  [{ url: "https://api.shop.example/cron/payday?token=abc" }, "shop-payday"],
  [{ url: "https://ann:secret@hooks.example/services/T01/aBcD9" }, "hooks-services"],
  [{ url: "http://127.0.0.1:8080/export/" }, "export"],
  [{ url: "" }, "job"],
  [{ command: "Backup" }, "backup"],
  [{ command: "#!/bin/sh\nset -e\n/opt/dump.sh --password hunter2", shell: "/bin/sh" }, "dump.sh"],
  [{ command: "PGPASSWORD=hunter2 pg_dump app", shell: "/bin/sh" }, "script"],
  [{ function: "app.send_mail" }, "app.send_mail"],
  [{ log: "hello" }, "job"],
])("names a job after its target %j", (target, name) => {
  expect(defaultJobName({ target })).toBe(name);
});

import { describe, expect, it } from "vitest";
import { readJob } from "./definition";
import { asCurl, asJson, asPython, asYaml, type Connection, pythonLiteral } from "./export";

const RESPONSE = {
  name: "it-s",
  description: 'It\'s "quoted"',
  schedule: {
    every: "15m",
    timezone: "UTC",
    starts_at: null,
    ends_at: null,
    jitter: "0s",
    description: "Every 15 minutes",
  },
  target: {
    url: "https://example.com/?a='b'",
    method: "POST",
    body: { ok: true, no: null, list: [], text: "ü\n" },
  },
  retry: {},
  misfire: { policy: "latest", grace: null, max: 100 },
  overlap: "allow",
  delivery: "at_least_once",
  success: ["2xx"],
  tags: [],
  metadata: {},
};
const JOB = readJob(JSON.stringify(RESPONSE)).definition;

const NO_AUTH: Connection = { origin: "http://localhost:8080", key: false, namespace: "default" };
const WITH_KEY: Connection = { origin: "http://here", key: true, namespace: "team" };

describe("exporting a job", () => {
  it("escapes quotes for the shell", () => {
    const command = asCurl(JOB, NO_AUTH);
    expect(command).toContain("curl -X PUT 'http://localhost:8080/api/v1/jobs/it-s'");
    expect(command).toContain("It'\\''s");
    // Undo the shell quoting, in which '\'' stands for one quote.
    const body = /-d '([\s\S]*)'$/.exec(command)?.[1]?.replaceAll("'\\''", "'") ?? "";
    expect(JSON.parse(body).target.url).toBe("https://example.com/?a='b'");
    expect(JSON.parse(body).schedule).not.toHaveProperty("description");
  });

  it("writes Python literals", () => {
    expect(pythonLiteral({ ok: true, no: null, list: [], more: [1, "x"] }, 0)).toBe(
      '{\n    "ok": True,\n    "no": None,\n    "list": [],\n    "more": [\n        1,\n        "x",\n    ],\n}',
    );
    expect(asPython(JOB, NO_AUTH)).toContain('"http://localhost:8080/api/v1/jobs/it-s"');
  });

  it("is YAML that can be applied", async () => {
    const { parse } = await import("yaml");
    const found = parse(await asYaml(JOB));
    expect(found.jobs[0].target.body).toEqual({ ok: true, no: null, list: [], text: "ü\n" });
    expect(found.jobs[0].misfire).toEqual({ policy: "latest", max: 100 });
  });

  it("preserves numeric precision in every format", async () => {
    const numbers = [
      "100",
      "1234567890123456789",
      "123456789012345678901234567890",
      "1.0",
      "1e+22",
    ];
    const text = JSON.stringify({ ...RESPONSE, metadata: "here" });
    const { definition } = readJob(
      text.replace('"here"', `{"all":[${numbers.slice(1).join(",")}]}`),
    );
    for (const written of [
      asJson(definition),
      asCurl(definition, NO_AUTH),
      asPython(definition, NO_AUTH),
      await asYaml(definition),
    ]) {
      expect(written.match(/\b\d[\d.e+]{2,}(?=,?\s*$)/gm)).toEqual(numbers);
    }
  });

  it("reads the key from TOCSIN_KEY only if the server requires one", () => {
    expect(asCurl(JOB, WITH_KEY)).toContain('-H "Authorization: Bearer $TOCSIN_KEY"');
    expect(asCurl(JOB, WITH_KEY)).toContain("-H 'Tocsin-Namespace: team'");
    expect(asPython(JOB, WITH_KEY)).toContain(
      '"Authorization": "Bearer " + os.environ["TOCSIN_KEY"]',
    );
    expect(asCurl(JOB, NO_AUTH)).not.toContain("Authorization");
    expect(asPython(JOB, NO_AUTH)).not.toContain("import os");
  });
});

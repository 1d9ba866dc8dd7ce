import { LosslessNumber } from "lossless-json";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { api, FOR_DEFINITIONS, inNamespace, requestContext, unwrap } from "./client";

const baseUrl = "http://tocsin.test";
const JOB = { baseUrl, params: { path: { ref: "load" } } };
const ORIGINAL_CONTEXT = { ...requestContext };

/** Answers requests with these responses and then with `{}`, and returns the requests so far. */
function serve(...responses: Response[]): Request[] {
  const requests: Request[] = [];
  vi.stubGlobal("fetch", async (request: Request) => {
    requests.push(request);
    return responses.shift() ?? Response.json({});
  });
  return requests;
}

function rateLimited(seconds: number): Response {
  return Response.json({}, { status: 429, headers: { "Retry-After": String(seconds) } });
}

beforeEach(() => {
  vi.stubGlobal("window", {});
  Object.assign(requestContext, { namespace: "team", csrf: "token", onWarning: vi.fn() });
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
  Object.assign(requestContext, ORIGINAL_CONTEXT);
});

it.each([{}, FOR_DEFINITIONS])("shows the warning of a change with options %o", async (options) => {
  serve(Response.json({}, { headers: { "Tocsin-Warning": "no runner is online" } }));
  await api.POST("/api/v1/jobs/{ref}/resume", { ...JOB, ...options });
  expect(requestContext.onWarning).toHaveBeenCalledExactlyOnceWith("no runner is online");
});

it.each([
  [undefined, "team"],
  ["other", "other"],
  [null, null],
])("sends a request for the namespace %s to %s", async (namespace, sent) => {
  const requests = serve();
  await api.GET("/api/v1/audit", { baseUrl, headers: inNamespace(namespace) });
  expect(requests[0]?.headers.get("Tocsin-Namespace")).toBe(sent);
});

it("sends the session's routes the CSRF token, but no namespace", async () => {
  const requests = serve();
  await api.DELETE("/api/v1/session", { baseUrl });
  expect(Object.fromEntries(requests[0]?.headers ?? [])).toEqual({ "tocsin-csrf": "token" });
});

it("sends a definition again after the rate limit, with all its digits", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  const requests = serve(rateLimited(60));
  const body = { metadata: { id: new LosslessNumber("1234567890123456789") } };
  const saved = unwrap(api.PATCH("/api/v1/jobs/{ref}", { ...JOB, ...FOR_DEFINITIONS, body }));
  await vi.advanceTimersByTimeAsync(59_999);
  expect(requests).toHaveLength(1);
  await vi.advanceTimersByTimeAsync(1);
  expect(await saved).toBe("{}");
  expect(await requests[1]?.text()).toBe('{"metadata":{"id":1234567890123456789}}');
});

it("does not wait for the rate limit unless asked to, nor for more than a minute", async () => {
  serve(rateLimited(1), rateLimited(61));
  for (const options of [{}, FOR_DEFINITIONS]) {
    const { response } = await api.GET("/api/v1/jobs/{ref}", { ...JOB, ...options });
    expect(response.status).toBe(429);
  }
});

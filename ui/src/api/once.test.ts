import { afterEach, expect, it, vi } from "vitest";
import { fetchOnce } from "./once";

afterEach(() => vi.unstubAllGlobals());

/** A change whose body takes some milliseconds to read. */
function change(delay: number) {
  const request = new Request("http://localhost/api/v1/jobs/a/pause", { method: "POST" });
  const text = () => new Promise((resolve) => setTimeout(resolve, delay, "{}"));
  return Object.assign(request, { clone: () => ({ text }) });
}

function countRequests() {
  const send = vi.fn(async () => new Response("{}"));
  vi.stubGlobal("fetch", send);
  return send;
}

it("sends two clicks once, although the response comes before the second body", async () => {
  const send = countRequests();
  await Promise.all([fetchOnce(change(0)), fetchOnce(change(20))]);
  expect(send).toHaveBeenCalledTimes(1);
});

it("sends the same change again after its response", async () => {
  const send = countRequests();
  await fetchOnce(change(0));
  await fetchOnce(change(0));
  expect(send).toHaveBeenCalledTimes(2);
});

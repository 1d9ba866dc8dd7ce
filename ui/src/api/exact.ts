import { stringify } from "lossless-json";
import { api, unwrap } from "./client";

type Method = "get" | "put" | "post" | "patch" | "delete";
type PendingResult = Promise<{ data?: string; error?: unknown; response: Response }>;

interface Options {
  body?: unknown;
  namespace?: string;
  signal?: AbortSignal;
  headers?: Record<string, string>;
}

/**
 * Sends a request to a path below `/api/v1` and returns the response as text, so that numbers in
 * definitions keep their precision. Bulk operations send hundreds of these, so a 429 response is
 * retried after its `Retry-After` delay, if that is at most a minute.
 */
export async function send(
  method: Method,
  path: string,
  { body, namespace, signal, headers }: Options = {},
): Promise<string> {
  const request = api.request as unknown as (
    method: Method,
    url: string,
    options: object,
  ) => PendingResult;
  const sendWithRetry = async (): PendingResult => {
    const result = await request(method, `/api/v1${path}`, {
      body,
      signal,
      parseAs: "text",
      bodySerializer: stringify,
      headers: { ...headers, ...(namespace ? { "Tocsin-Namespace": namespace } : {}) },
    });
    const seconds = Number(result.response.headers.get("retry-after")) || 1;
    if (result.response.status !== 429 || seconds > 60) return result;
    await new Promise((resolve) => setTimeout(resolve, seconds * 1_000));
    return sendWithRetry();
  };
  return (await unwrap(sendWithRetry())) ?? "";
}

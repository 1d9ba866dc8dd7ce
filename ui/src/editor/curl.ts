import type { CurlOut, TargetOut } from "../api/schema";
import type { JobForm } from "../lib/form";
import { targetForm } from "../targets";

export function isCurlCommand(text: string): boolean {
  return /^\s*(\$\s+)?curl\s/.test(text);
}

/** The changes that a converted command makes to a form. What curl cannot express stays. */
export function withCurl(form: JobForm, converted: CurlOut): Partial<JobForm> {
  const { url, method, headers, bodyKind, body, auth, redirects, timeout } = targetForm(
    converted.target as TargetOut,
    converted.target,
  );
  const request = { url, method, headers, bodyKind, body, auth, redirects };
  const { on, ...numbers } = converted.retry ?? {};
  const texts = Object.entries(numbers).map(([name, value]) => [name, String(value)]);
  return {
    target: { ...form.target, ...request, timeout: timeout || form.target.timeout },
    retry: {
      ...form.retry,
      ...Object.fromEntries(texts),
      on: (on as string[] | undefined) ?? form.retry.on,
    },
    success: converted.success ?? form.success,
  };
}

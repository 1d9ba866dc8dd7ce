import { isLosslessNumber, stringify } from "lossless-json";
import type { ScalarTag } from "yaml";
import type { Definition } from "./definition";
import { DEFAULT_NAMESPACE } from "./namespace";

/** The server, authentication and namespace that a generated snippet uses. */
export interface Connection {
  origin: string;
  /** Whether the server requires an API key. Snippets read it from `TOCSIN_KEY`. */
  key: boolean;
  namespace: string;
}

/** The `curl` options for the API key and for a namespace other than the default. */
export function curlHeaders({ key, namespace }: Connection): string[] {
  return [
    ...(key ? [`  -H "Authorization: Bearer $TOCSIN_KEY" \\`] : []),
    ...(namespace !== DEFAULT_NAMESPACE ? [`  -H 'Tocsin-Namespace: ${namespace}' \\`] : []),
  ];
}

/** A definition as indented JSON, without loss of numeric precision. */
export function asJson(definition: Definition): string {
  return stringify(definition, null, 2) ?? "";
}

/** A `curl` command that creates or replaces the job. */
export function asCurl(job: Definition, connection: Connection): string {
  const { name, ...definition } = job;
  const body = asJson(definition).replaceAll("'", "'\\''");
  return [
    `curl -X PUT '${connection.origin}/api/v1/jobs/${name}' \\`,
    ...curlHeaders(connection),
    `  -H 'Content-Type: application/json' \\`,
    `  -d '${body}'`,
  ].join("\n");
}

/** A Python script that creates or replaces the job, using only the standard library. */
export function asPython(job: Definition, connection: Connection): string {
  const { name, ...definition } = job;
  const headers = [
    ...(connection.key ? [`"Authorization": "Bearer " + os.environ["TOCSIN_KEY"],`] : []),
    ...(connection.namespace !== DEFAULT_NAMESPACE
      ? [`"Tocsin-Namespace": ${pythonLiteral(connection.namespace, 0)},`]
      : []),
    `"Content-Type": "application/json",`,
  ].map((line) => `        ${line}\n`);
  return `import json
${connection.key ? "import os\n" : ""}import urllib.request

definition = ${pythonLiteral(definition, 0)}

request = urllib.request.Request(
    ${pythonLiteral(`${connection.origin}/api/v1/jobs/${name}`, 0)},
    data=json.dumps(definition).encode(),
    headers={
${headers.join("")}    },
    method="PUT",
)
with urllib.request.urlopen(request) as answer:
    print(json.load(answer)["next_fire_at"])
`;
}

/** A JSON value as a Python literal. */
export function pythonLiteral(value: unknown, depth: number): string {
  const inner = "    ".repeat(depth + 1);
  const outer = "    ".repeat(depth);
  if (value === null || value === undefined) return "None";
  if (value === true) return "True";
  if (value === false) return "False";
  // Every JSON number is also a valid Python literal.
  if (isLosslessNumber(value)) return value.toString();
  if (Array.isArray(value)) {
    if (value.length === 0) return "[]";
    return `[\n${value.map((item) => `${inner}${pythonLiteral(item, depth + 1)},\n`).join("")}${outer}]`;
  }
  if (typeof value === "object") {
    const entries = Object.entries(value);
    if (entries.length === 0) return "{}";
    const lines = entries.map(
      ([key, item]) => `${inner}${JSON.stringify(key)}: ${pythonLiteral(item, depth + 1)},\n`,
    );
    return `{\n${lines.join("")}${outer}}`;
  }
  // JSON string escapes are valid in Python. Surrogate pairs would differ, but are not escaped.
  return JSON.stringify(value);
}

/** The file that `tocsin apply` reads. */
export function asYaml(job: Definition): Promise<string> {
  return yamlOf({ jobs: [job] });
}

/** Formats a document as YAML. The YAML library is loaded on first use. */
export async function yamlOf(document: Definition): Promise<string> {
  const { stringify } = await import("yaml");
  const numbers: ScalarTag = {
    tag: "tag:yaml.org,2002:float",
    default: true,
    identify: isLosslessNumber,
    resolve: Number,
    stringify: ({ value }) => String(value),
  };
  return stringify(document, { lineWidth: 100, customTags: [numbers] });
}

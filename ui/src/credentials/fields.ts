import type { CredentialIn, CredentialOut } from "../api/schema";

export type CredentialType = CredentialIn["type"];
export type FieldName = Exclude<keyof CredentialIn, "name" | "type">;

interface Field {
  label: string;
  hint?: string;
  /** The input type. The default is a single line of text. */
  form?: "secret" | "pem" | "list" | "pairs" | "flag";
}

export const FIELDS: Record<FieldName, Field> = {
  origins: { label: "Origins", form: "list", hint: "One per line: https://api.example.com" },
  token_url: { label: "Token URL" },
  client_id: { label: "Client ID" },
  client_secret: { label: "Client secret", form: "secret" },
  client_auth: { label: "Client authentication", hint: "basic (the default) or post" },
  parameters: { label: "Other parameters", form: "pairs", hint: "One name=value per line" },
  scopes: { label: "Scopes", form: "list", hint: "One per line" },
  audience: { label: "Audience", hint: "For Google, defaults to the job's URL without the query" },
  node_identity: { label: "Use the node's own identity instead of a key", form: "flag" },
  service_account_key: { label: "Service account key", form: "secret" },
  access_key_id: { label: "Access key ID" },
  secret_access_key: { label: "Secret access key", form: "secret" },
  session_token: { label: "Session token", form: "secret" },
  region: { label: "Region", hint: "Required if the host name has no region" },
  service: { label: "Service", hint: "Defaults to the service in the host name" },
  role_arn: { label: "Role to assume", hint: "The role's ARN" },
  external_id: { label: "External ID" },
  sts_url: { label: "STS URL", hint: "Defaults to the regional endpoint" },
  client_certificate: {
    label: "Client certificate",
    form: "pem",
    hint: "PEM text or a secret reference",
  },
  client_key: { label: "Client key", form: "secret" },
  ca_certificate: { label: "CA certificate", form: "pem", hint: "PEM text or a secret reference" },
};

const TLS: FieldName[] = ["client_certificate", "client_key", "ca_certificate"];

export const TYPES: Record<
  CredentialType,
  { label: string; main: FieldName[]; more: FieldName[] }
> = {
  oauth2: {
    label: "OAuth2 client",
    main: ["origins", "token_url", "client_id", "client_secret", "scopes"],
    more: ["audience", "client_auth", "parameters", ...TLS],
  },
  google_id_token: {
    label: "Google ID token",
    main: ["origins", "service_account_key", "node_identity", "audience"],
    more: TLS,
  },
  google_access_token: {
    label: "Google access token",
    main: ["origins", "service_account_key", "node_identity", "scopes"],
    more: TLS,
  },
  aws: {
    label: "AWS Signature V4",
    main: ["origins", "access_key_id", "secret_access_key", "node_identity", "role_arn"],
    more: ["region", "service", "session_token", "external_id", "sts_url", ...TLS],
  },
  tls: { label: "Certificates only", main: ["origins", ...TLS], more: [] },
};

/** The text that an input shows for a stored value. */
export function toText(value: CredentialOut[FieldName]): string {
  if (!value) return "";
  if (typeof value !== "object") return String(value);
  return (Array.isArray(value) ? value : Object.entries(value).map((pair) => pair.join("="))).join(
    "\n",
  );
}

/** The value to send for an input's text. */
export function fromText(name: FieldName, text: string): unknown {
  const lines = text.split("\n").flatMap((line) => line.trim() || []);
  if (lines.length === 0) return undefined;
  switch (FIELDS[name].form) {
    case "flag":
      return true;
    case "list":
      return lines;
    case "pairs":
      return Object.fromEntries(
        lines.map((line) => line.split("=")).map(([key, ...rest]) => [key, rest.join("=")]),
      );
    default:
      return text.trim();
  }
}

import { queryOptions } from "@tanstack/react-query";
import { fetchJson } from "../api/client";
import type { CredentialList } from "../api/schema";

export const CREDENTIALS = "/api/v1/credentials";

export const credentialsQuery = queryOptions({
  queryKey: ["credentials"],
  queryFn: () => fetchJson<CredentialList>("GET", CREDENTIALS),
});

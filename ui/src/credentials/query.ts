import { queryOptions } from "@tanstack/react-query";
import { api, unwrap } from "../api/client";

export const credentialsQuery = queryOptions({
  queryKey: ["credentials"],
  queryFn: () => unwrap(api.GET("/api/v1/credentials")),
});

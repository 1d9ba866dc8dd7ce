import "@fontsource-variable/inter/wght.css";
import "@fontsource-variable/jetbrains-mono/wght.css";
import "./mantine.css";
import "./styles.css";
import { MantineProvider } from "@mantine/core";
import { ModalsProvider } from "@mantine/modals";
import { QueryClient, QueryClientProvider } from "@tanstack/react-query";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { createBrowserRouter, RouterProvider } from "react-router";
import { ignoreSecondClick } from "./api/once";
import { ApiError } from "./api/problem";
import { hrefOf, NAMESPACE_RESOLVED } from "./lib/namespace";
import { routes } from "./routes";
import { theme } from "./theme";

const client = new QueryClient({
  defaultOptions: {
    queries: {
      staleTime: 1_000,
      // Retry only network failures and 503 responses. Other errors would just repeat.
      retry: (failures, error) =>
        failures < 2 && error instanceof ApiError && (error.unreachable || error.status === 503),
      networkMode: "always",
      refetchOnWindowFocus: true,
    },
    mutations: { networkMode: "always" },
  },
});

const root = createRoot(document.getElementById("root") as HTMLElement);
let router: ReturnType<typeof createBrowserRouter> | undefined;

function render() {
  const basename = hrefOf("/");
  router?.dispose();
  router = createBrowserRouter(routes, { basename });
  root.render(
    <StrictMode>
      <MantineProvider theme={theme} defaultColorScheme="auto">
        <QueryClientProvider client={client}>
          <ModalsProvider modalProps={{ className: "question" }}>
            <RouterProvider key={basename} router={router} />
          </ModalsProvider>
        </QueryClientProvider>
      </MantineProvider>
    </StrictMode>,
  );
}

window.addEventListener("click", ignoreSecondClick, true);
window.addEventListener(NAMESPACE_RESOLVED, render);
render();

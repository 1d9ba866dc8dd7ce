import { QueryClient, QueryClientProvider } from "@tanstack/react-query";
import { renderToStaticMarkup } from "react-dom/server";
import { MemoryRouter } from "react-router";
import { afterEach, describe, expect, it, vi } from "vitest";
import { BACKFILLS } from "../api/backfills";
import { api } from "../api/client";
import type { RepairStepOut } from "../api/schema";
import { loadRepairChoices } from "./repairChoices";

// The session's module reads the page when it is imported.
vi.stubGlobal("document", { querySelector: () => null });
const { RepairProgress } = await import("./RepairProgress");
vi.unstubAllGlobals();

const jobs = (length: number) => Array.from({ length }, (_, n) => ({ id: `${n}`, name: `j${n}` }));

afterEach(() => vi.restoreAllMocks());

describe("the choices of a large repair", () => {
  it("go to a repair in batches with their children, if one request cannot take them", async () => {
    // Each job has a failed child.
    const preview = async (_: string, { params }: { params: { path: { ref: string } } }) => {
      const choices = [params.path.ref, `${Number(params.path.ref) + 30}`].map((job_id) => ({
        job_id,
        period: { id: "night" },
        preselected: true,
      }));
      return { data: { choices, steps: [], remaining: [] }, response: new Response() };
    };
    vi.spyOn(api, "POST").mockImplementation(preview as never);
    const found = await loadRepairChoices({ jobs: jobs(30) });
    expect("many" in found && new Set(found.many.map(({ id }) => id)).size).toBe(60);
    expect(await loadRepairChoices({ jobs: jobs(17) })).toHaveProperty("preselected.length", 34);
  });
});

describe("the progress of a repair", () => {
  /** Renders a repair of jobs whose waiting runs have all started by themselves. */
  function render(states: readonly string[]): string {
    const client = new QueryClient();
    const steps = jobs(states.length).map(({ id, name }, index) => {
      const backfill = { id, state: states[index], total: 0, children: [], failures: [] };
      client.setQueryData([BACKFILLS, id], { items: [backfill] });
      return { job_id: id, job_name: name, backfill_id: id, total: 1 } as RepairStepOut;
    });
    return renderToStaticMarkup(
      <QueryClientProvider client={client}>
        <MemoryRouter>
          <RepairProgress steps={steps} />
        </MemoryRouter>
      </QueryClientProvider>,
    );
  }

  it("follows 20 unfinished jobs at a time, and reports the end of all", () => {
    expect(render(Array(45).fill("running"))).toContain("and 25 more jobs");
    expect(render(Array(45).fill("succeeded"))).toContain("The repair has succeeded.");
    expect(render([...Array(44).fill("succeeded"), "failed"])).toContain("left work undone");
  });

  it("does not say that a job with a waiting run has nothing to run", () => {
    expect(render(["succeeded"])).toContain("No further run needed");
    expect(render(["succeeded"])).toContain("1 run started by itself");
  });
});

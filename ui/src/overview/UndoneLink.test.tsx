import { renderToStaticMarkup } from "react-dom/server";
import { MemoryRouter } from "react-router";
import { expect, it } from "vitest";
import type { UndoneList } from "../api/schema";
import { UndoneLink } from "./UndoneLink";

function render(list: Partial<UndoneList>, counted: number): string {
  return renderToStaticMarkup(
    <MemoryRouter>
      <UndoneLink list={{ total: 3, expired: 0, ...list } as UndoneList} counted={counted} />
    </MemoryRouter>,
  );
}

it("mentions undone work unless the rows above count all of it", () => {
  expect(render({}, 0)).toContain("Undone work: 3 runs<");
  expect(render({}, 2)).toContain("Undone work: 3 runs in all");
  expect(render({}, 3)).toBe("");
  expect(render({ expired: 1 }, 3)).toContain("Undone work: 1 older run left the list");
});

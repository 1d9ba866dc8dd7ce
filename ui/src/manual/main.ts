// The script of the manual, whose pages the server renders (`api/site/manual`).
import { createSearch, type Match } from "./search";

function find<T extends HTMLElement>(selector: string): T {
  return document.querySelector(selector) as T;
}

const form = find<HTMLFormElement>("form[role=search]");
const input = find<HTMLInputElement>("form[role=search] input");
const results = find("#results");
const status = find("#results [role=status]");
const list = find("#results ol");
const contents = find("#contents");

let search: Promise<(query: string) => Match[]> | undefined;

/** Fetches and indexes the manual when it is first searched, and again after a failure. */
function loadSearch() {
  // biome-ignore lint/style/noRestrictedGlobals: The manual has no session, and this is not the API.
  search ??= fetch(form.action)
    .then((response) => response.json())
    .then(createSearch);
  search.catch(() => {
    search = undefined;
  });
  return search;
}

function element(tag: string, ...children: (Node | string)[]): HTMLElement {
  const created = document.createElement(tag);
  created.append(...children);
  return created;
}

function renderMatch({ section, excerpt }: Match): HTMLElement {
  const title = section.heading ? `${section.page} › ${section.heading}` : section.page;
  const text = excerpt.map((piece, index) => (index % 2 ? element("mark", piece) : piece));
  const link = element("a", element("strong", title), element("span", ...text));
  link.setAttribute("href", new URL(section.url, form.action).href);
  return element("li", link);
}

async function showResults() {
  results.hidden = input.value.trim() === "";
  if (results.hidden) return;
  if (list.childElementCount === 0) status.textContent = "Searching…";
  try {
    const matches = (await loadSearch())(input.value);
    list.replaceChildren(...matches.map(renderMatch));
    results.scrollTop = 0;
    status.textContent = matches.length
      ? "Best matches first"
      : `Nothing matches “${input.value.trim()}”. Try other words.`;
  } catch {
    status.textContent = "The server did not respond. Type again to retry.";
  }
}

input.addEventListener("focus", () => {
  loadSearch();
  showResults();
});
input.addEventListener("input", showResults);

form.addEventListener("submit", async (event) => {
  event.preventDefault();
  await showResults();
  if (!results.hidden) list.querySelector("a")?.click();
});

form.addEventListener("keydown", (event) => {
  if (event.key === "Escape") {
    input.focus();
    results.hidden = true;
  } else if (event.key === "ArrowDown" || event.key === "ArrowUp") {
    event.preventDefault();
    const stops: HTMLElement[] = [input, ...list.querySelectorAll("a")];
    const step = event.key === "ArrowDown" ? 1 : -1;
    stops[stops.indexOf(event.target as HTMLElement) + step]?.focus();
  }
});

document.addEventListener("keydown", (event) => {
  if (event.key === "/" && event.target !== input && !event.ctrlKey && !event.metaKey) {
    event.preventDefault();
    input.focus();
    input.select();
  }
});

document.addEventListener("focusin", (event) => {
  if (!form.contains(event.target as Node)) results.hidden = true;
});

// A link to a heading of this page loads nothing, so what covers the page has to be closed.
document.addEventListener("click", (event) => {
  const target = event.target as Element;
  if (target !== input) results.hidden = true;
  if (target.closest("a") && contents.matches(":popover-open")) contents.hidePopover();
});

const current = contents.querySelector<HTMLElement>("[aria-current]");
if (current) contents.scrollTop = current.offsetTop - contents.clientHeight / 2;

try {
  const scheme = localStorage.getItem("mantine-color-scheme-value");
  if (scheme === "light" || scheme === "dark") document.documentElement.style.colorScheme = scheme;
} catch {
  // Without storage, the system's scheme applies.
}

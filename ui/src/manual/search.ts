import MiniSearch from "minisearch";

/** The text below one heading of the manual, as the server sends it. */
export interface Section {
  page: string;
  heading: string;
  entry: string;
  url: string;
  text: string;
}

export interface Match {
  section: Section;
  /** Part of the text. The pieces at odd positions are the words that matched. */
  excerpt: string[];
}

const MAX_MATCHES = 12;
const EXCERPT_LENGTH = 170;
const EXCERPT_LEAD = 40;

/** Words of a question that would have to occur in a section, but say nothing about it. */
const STOP_WORDS = new Set("a an the how do does i my to is can what why".split(" "));

/** Drops stop words, and makes the singular and plural of a word the same term. */
function processTerm(word: string): string | null {
  const term = word.toLowerCase();
  if (STOP_WORDS.has(term)) return null;
  return term.length > 4 ? term.replace(/ies$/, "y").replace(/(?<![su])s$/, "") : term;
}

/** Indexes the sections, and returns a function that finds the best ones for a query. */
export function createSearch(sections: Section[]): (query: string) => Match[] {
  const index = new MiniSearch<Section & { id: number }>({
    fields: ["page", "heading", "entry", "text"],
    processTerm,
    searchOptions: { boost: { page: 2, heading: 3, entry: 5 }, prefix: true, combineWith: "AND" },
  });
  index.addAll(sections.map((section, id) => ({ ...section, id })));

  return (query) => {
    const phrase = query.trim().toLowerCase();
    let results = index.search(query);
    if (results.length === 0) results = index.search(query, { fuzzy: 0.25 });
    return results
      .map(({ id, score, terms }) => {
        const section = sections[id] as Section;
        return { section, terms, score: score * weight(section, phrase) };
      })
      .sort((first, second) => second.score - first.score)
      .slice(0, MAX_MATCHES)
      .map(({ section, terms }) => ({ section, excerpt: excerpt(section.text, phrase, terms) }));
  };
}

function weight(section: Section, phrase: string): number {
  // The index splits a name such as TOCSIN_MAX_JOBS into common words.
  const text = `${section.page} ${section.heading} ${section.text}`.toLowerCase();
  const hasPhrase = /[-_. ]/.test(phrase) && text.includes(phrase);
  const isAboutUse = !/^(CHANGELOG|docs\/internals\/)/.test(section.url);
  return (hasPhrase ? 10 : 1) * (isAboutUse ? 1 : 0.3) * (section.heading ? 1 : 1.5);
}

function excerpt(text: string, phrase: string, terms: string[]): string[] {
  const isName = /\w[-_.]\w/.test(phrase) && text.toLowerCase().includes(phrase);
  const marked = isName ? [phrase] : terms.toSorted((a, b) => b.length - a.length);
  const escaped = marked.map((term) => term.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  const pattern = new RegExp(`(?<![a-z0-9])(${escaped.join("|")})`, "i");
  const phraseAt = text.toLowerCase().indexOf(phrase);
  const matchAt = phraseAt >= 0 ? phraseAt : text.search(pattern);
  const start = matchAt > EXCERPT_LEAD ? text.lastIndexOf(" ", matchAt - EXCERPT_LEAD) + 1 : 0;
  const end = text.indexOf(" ", start + EXCERPT_LENGTH);
  const shown = end < 0 ? text.slice(start) : `${text.slice(start, end)} …`;
  return (start > 0 ? `… ${shown}` : shown).split(pattern);
}

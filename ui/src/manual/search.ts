import { KEYWORDS } from "./keywords";
import { byScore, createScorer } from "./scorer";
import { indexTerms, readQuery, splitWords } from "./words";

/** The text below one heading of the manual, as the server sends it. */
export interface Section {
  page: string;
  heading: string;
  /** The text of each link that leads here. */
  links: string[];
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

// These were tuned on the questions of tests/project/manual/test_search.py.
/** A word that says what a section is about counts as this many in its text. */
const SUBJECT_WEIGHT = 3;
/** A word of a section's keywords counts as this many in its text. */
const KEYWORD_WEIGHT = 8;
/** What a section gains if its heading, or one phrase of its keywords, has the whole query. */
const TOGETHER_WEIGHT = 1;
/** A page's first characters say when one needs it. */
const LEAD_LENGTH = 300;
/** What the score of a whole page adds to that of each of its sections. */
const PAGE_WEIGHT = 1;
/** How much a page gains from the number of links that lead to it. */
const LINK_WEIGHT = 0.05;
/** Each further section of one page counts this much less, so that the first results differ. */
const REPEAT_WEIGHT = 0.5;

/**
 * Indexes the sections, and returns a function that finds the best ones for a query. A section
 * needs only one of the query's words.
 */
export function createSearch(sections: Section[]): (query: string) => Match[] {
  const pageTexts = new Map<string, string>();
  const linkCounts = new Map<string, number>();
  for (const section of sections) {
    const page = pageOf(section);
    pageTexts.set(page, `${pageTexts.get(page) ?? ""} ${weightedText(section)}`);
    linkCounts.set(page, (linkCounts.get(page) ?? 0) + section.links.length);
  }
  const scorePages = createScorer(pageTexts);
  const scoreSections = createScorer(
    new Map(sections.map((section) => [section, emphasize(section.page) + weightedText(section)])),
  );
  const subjects = new Map(sections.map((section) => [section, subjectTerms(section)]));

  return (query) => {
    const phrase = query.trim().toLowerCase();
    const words = readQuery(query);
    const ofPages = scorePages(words);
    const results = [...scoreSections(words)].map(([section, { score, terms }]) => {
      const page = pageOf(section);
      const total = score + PAGE_WEIGHT * (ofPages.get(page)?.score ?? 0);
      const popularity = 1 + LINK_WEIGHT * Math.log(3 + (linkCounts.get(page) ?? 0));
      const together = 1 + TOGETHER_WEIGHT * shareTogether(words, subjects.get(section) ?? []);
      return { section, terms, score: total * popularity * together * weight(section, phrase) };
    });
    const repeats = new Map<string, number>();
    for (const result of results.sort(byScore)) {
      const before = repeats.get(pageOf(result.section)) ?? 0;
      repeats.set(pageOf(result.section), before + 1);
      result.score *= REPEAT_WEIGHT ** before;
    }
    return results
      .sort(byScore)
      .slice(0, MAX_MATCHES)
      .map(({ section, terms }) => ({ section, excerpt: excerpt(section.text, phrase, terms) }));
  };
}

/** Repeats the words that name a section's subject, which is how they come to count more. */
function weightedText({ page, heading, links, url, text }: Section): string {
  const title = heading || `${page} ${text.slice(0, LEAD_LENGTH)}`;
  const keywords = `${KEYWORDS.get(url) ?? ""} `.repeat(KEYWORD_WEIGHT);
  return emphasize([title, ...new Set(links)].join(" ")) + keywords + text;
}

/** The terms of a section's heading, and those of each phrase of its keywords. */
function subjectTerms({ page, heading, url }: Section): string[][] {
  const phrases = [heading || page, ...(KEYWORDS.get(url)?.split(",") ?? [])];
  return phrases.map((phrase) => splitWords(phrase).flatMap(indexTerms));
}

/** From 0 if no two words of the query are in the same phrase, to 1 if all of them are. */
function shareTogether(words: string[][], phrases: string[][]): number {
  const counts = phrases.map(
    (terms) => words.filter((stems) => stems.some((stem) => terms.includes(stem))).length,
  );
  return (Math.max(1, ...counts) - 1) / Math.max(1, words.length - 1);
}

function emphasize(text: string): string {
  return `${text} `.repeat(SUBJECT_WEIGHT);
}

function pageOf(section: Section): string {
  return section.url.split("#")[0] as string;
}

function weight(section: Section, phrase: string): number {
  // The index splits a name such as TOCSIN_MAX_JOBS into common words.
  const text = `${section.page} ${section.heading} ${section.text}`.toLowerCase();
  const hasPhrase = /[-_. ]/.test(phrase) && text.includes(phrase);
  const phraseWeight = phrase.includes(" ") ? 1.5 : 10;
  const isAboutUse = !/^(CHANGELOG|docs\/(README|internals\/))/.test(section.url);
  return (hasPhrase ? phraseWeight : 1) * (isAboutUse ? 1 : 0.5);
}

function excerpt(text: string, phrase: string, terms: string[]): string[] {
  const isName = /\w[-_.]\w/.test(phrase) && text.toLowerCase().includes(phrase);
  const words = splitWords(text).filter((word) =>
    indexTerms(word).some((term) => terms.includes(term)),
  );
  const marked = isName || words.length === 0 ? [phrase] : [...new Set(words)];
  const escaped = marked.map((term) => term.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  const pattern = new RegExp(`(?<![a-z0-9])(${escaped.join("|")})(?![a-z0-9])`, "i");
  const phraseAt = text.toLowerCase().indexOf(phrase);
  const matchAt = phraseAt >= 0 ? phraseAt : text.search(pattern);
  const start = matchAt > EXCERPT_LEAD ? text.lastIndexOf(" ", matchAt - EXCERPT_LEAD) + 1 : 0;
  const end = text.indexOf(" ", start + EXCERPT_LENGTH);
  const shown = end < 0 ? text.slice(start) : `${text.slice(start, end)} …`;
  return (start > 0 ? `… ${shown}` : shown).split(pattern);
}

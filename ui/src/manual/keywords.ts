import table from "./keywords.tsv?raw";

/**
 * How somebody who does not know Tocsin's terms asks for a section: the goal, the symptom, and
 * other tools' names for it. Commas separate the phrases. List only what the section answers.
 * tests/project/manual/test_search.py checks that the URLs exist.
 */
export const KEYWORDS = new Map(
  table
    .trim()
    .split("\n")
    .slice(1)
    .map((row) => row.split("\t") as [url: string, phrases: string]),
);

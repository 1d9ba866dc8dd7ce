import { isNumber, LosslessNumber } from "lossless-json";
import { type Definition, isObject } from "../lib/definition";

/** Definitions by section, such as `jobs`. */
export type Resources = Record<string, Definition[]>;

/** Parses a YAML or JSON file for `tocsin apply`. The server validates the definitions. */
export async function parseFile(
  bytes: Uint8Array,
  sections: readonly string[],
): Promise<Resources> {
  const { parseAllDocuments, visit } = await import("yaml");
  const resources: Resources = {};
  for (const document of parseAllDocuments(textOf(bytes), { merge: true })) {
    const [error] = document.errors;
    if (error) throw new Error(error.message.split(":\n")[0]);
    visit(document, {
      Scalar(place, node) {
        if (place === "key" || typeof node.value !== "number") return;
        const digits = node.source ?? "";
        if (!isNumber(digits)) throw new Error(`${digits} is not a JSON number: put it in quotes.`);
        node.value = new LosslessNumber(digits);
      },
    });
    for (const [section, items] of sectionsOf(document.toJS({ maxAliasCount: 10_000 }), sections)) {
      if (items.length > 0) resources[section] = (resources[section] ?? []).concat(items);
    }
  }
  if (Object.keys(resources).length === 0) throw new Error("This file contains no resources.");
  return resources;
}

/** Decodes a file in UTF-8, or in UTF-16 with a byte-order mark. */
export function textOf(bytes: Uint8Array): string {
  const encoding = bytes[0] === 0xff ? "utf-16le" : bytes[0] === 0xfe ? "utf-16be" : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw new Error("Unsupported encoding. Save the file as UTF-8.");
  }
}

function sectionsOf(document: unknown, sections: readonly string[]): [string, Definition[]][] {
  if (!isObject(document) || "schedule" in document) {
    return [["jobs", [document ?? []].flat() as Definition[]]];
  }
  return Object.entries(document).flatMap(([name, items]): [string, Definition[]][] => {
    if (sections.includes(name)) {
      if (items !== null && !Array.isArray(items)) throw new Error(`${name} is not a list.`);
      return [[name, items ?? []]];
    }
    // Ignore other top-level keys, which may hold YAML anchors, unless they look like a section.
    if (Array.isArray(items) && items.some(isObject) && !name.startsWith("x-")) {
      throw new Error(
        `${name} is not one of ${sections.join(", ")}. To import from another scheduler, run tocsin import FILE.`,
      );
    }
    return [];
  });
}

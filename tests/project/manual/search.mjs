// Runs the manual's search. Reads {sections, queries} from standard input, and prints each query's
// results. Run it in ui/.
import { json } from "node:stream/consumers";
import { runnerImport } from "../../../ui/node_modules/vite/dist/node/index.js";

const { module } = await runnerImport("./src/manual/search.ts");
const { sections, queries } = await json(process.stdin);
const search = module.createSearch(sections);
const results = queries.map((query) => [
  query,
  search(query).map(({ section, excerpt }) => ({ url: section.url, excerpt })),
]);
console.log(JSON.stringify(Object.fromEntries(results)));

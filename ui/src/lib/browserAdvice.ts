/** The server's advice for the command line, and what does the same in the web UI. */
const ADVICE: [RegExp, string][] = [
  [/; to [^;`]*, use `tocsin [^`]*`/g, ""],
  [
    /: tocsin secrets set ([\w.-]+) --in-body/g,
    ": add $1 on the Secrets page, and allow it in a job's body",
  ],
  [/: tocsin secrets set ([\w.-]+)/g, ": add $1 on the Secrets page"],
  [/\(`tocsin secrets set NAME`\)/g, "on the Secrets page"],
  [/; a shell needs the quotes/g, ""],
  [
    /(?:run |use )?`tocsin runs retry \S+ --runner NAME`/g,
    "press Run… on its page, and choose a runner",
  ],
  [/[`']tocsin undone[^`']*[`']/g, "the page Undone work"],
  [/'tocsin jobs periods [^']+'/g, "the job's Periods tab"],
  [/'tocsin channels list'/g, "the Channels page"],
  [/`tocsin jobs mark`/g, "the Mark button"],
  [/`tocsin jobs repair`/g, "the Repair button"],
  [/; if this does its work, use `tocsin [^`]*`/g, "; if this does its work, skip the next run"],
  [/with `tocsin secrets set [\w.-]+(?: --in-body)?`/g, "on the Secrets page"],
  [/run 'tocsin secrets set NAME'/g, "add a secret on the Secrets page"],
  [/'tocsin runners list'/g, "the Runners page"],
  [/see 'tocsin jobs resume'/g, "you can resume it on its page"],
  [/in 'tocsin monitors show ([^']+)'/g, "on the page of the monitor $1"],
  [/'tocsin keys create github --action ping'/g, "the API keys page, with only the action ping"],
  [/; to keep the names of an earlier import, pass --existing FILE/g, ""],
  [/pass --set (\S+=VALUE'?(?: --set \S+=VALUE'?)*)/g, "enter $1 under Variables"],
  [/ --set (?=\S+=VALUE)/g, " and "],
  [/'([^\s']+=VALUE)'/g, "$1"],
  [/pass --set or/g, "enter it under Variables or"],
  [/^--set (\S+) has no effect/g, "the variable $1 has no effect"],
  [/or remove `status` if/g, "or resume the job if"],
  [/give --base/g, "enter a Base URL"],
  [/or pass --bearer/g, "or add a bearer token in the job's editor"],
  [/import with --bearer CRON_SECRET/g, "add that token in the job's editor"],
  [/need --egress-allow (\S+)/g, "their egress rules must allow $1"],
  [/ \(tocsin discover --all\)/g, ""],
  [
    /To run it on a runner, pass --runner-file .*/g,
    "To monitor a host's timers, choose Host above.",
  ],
  [
    /the sixth column was read as (a user|the command); .*/g,
    "the sixth column was read as $1; if that is wrong, change “Lines name a user”",
  ],
  [/^standard input: /g, ""],
];

/** A message of the server, with pages and fields in place of commands and options. */
export function forBrowser(message: string): string {
  return ADVICE.reduce((text, [command, page]) => text.replace(command, page), message);
}

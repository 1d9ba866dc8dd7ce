/** The parts of a refusal that a restart of the server with more options would end. */
export interface Refusal {
  sentence: string;
  /** The risks of the options. */
  notes: string[];
  options: string;
}

/** The server puts its options on the last line of such a message. Others give `null`. */
export function splitRefusal(message: string | null | undefined): Refusal | null {
  const [sentence = "", ...notes] = (message ?? "").split("\n");
  const options = notes.pop() ?? "";
  return /^--(egress-allow |run-commands$)/.test(options) && notes[0]?.startsWith("One restart")
    ? { sentence, notes, options }
    : null;
}

/** A message without the advice that `RestartAdvice` shows. */
export function withoutAdvice(message: string): string {
  return splitRefusal(message)?.sentence ?? message;
}

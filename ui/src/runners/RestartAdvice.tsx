import { Code } from "../components/Code";
import { splitRefusal } from "../lib/advice";

/** The server's options that a refusal names, ready to copy, below their risks. */
export function RestartAdvice({ message }: { message: string | null | undefined }) {
  const refusal = splitRefusal(message);
  if (!refusal) return null;
  return (
    <div style={{ gridColumn: "1 / -1", minWidth: 0, marginBlock: 4 }}>
      <div style={{ whiteSpace: "pre-wrap", overflowWrap: "anywhere", marginBottom: 4 }}>
        {refusal.notes.join("\n")}
      </div>
      <Code text={refusal.options} wrap label="Options for the server" />
    </div>
  );
}

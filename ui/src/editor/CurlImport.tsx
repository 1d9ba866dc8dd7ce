import { Button, Textarea } from "@mantine/core";
import { IconTerminal2 } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { type ClipboardEvent, type ReactNode, useState } from "react";
import { api, RETRY_429, unwrap } from "../api/client";
import { convertCurl } from "../api/jobs";
import { ApiError, inputMessageOf } from "../api/problem";
import { secretsQuery } from "../api/queries";
import type { CurlOut, JobOut, RequiredSecretOut } from "../api/schema";
import { SecretInput } from "../components/SecretInput";
import type { Editor } from "../forms";
import type { JobForm } from "../lib/form";
import { capitalize } from "../lib/text";
import { isCurlCommand, withCurl } from "./curl";

/** Fills in a job's request from a curl command, pasted here or into the URL among `children`. */
export function CurlImport({
  editor,
  children,
}: {
  editor: Editor<JobForm, JobOut>;
  /** Renders the target's inputs around the controls. */
  children: (controls: ReactNode) => ReactNode;
}) {
  const [command, setCommand] = useState<string | null>(null);
  const conversion = useMutation({
    mutationFn: convertCurl,
    onSuccess: (converted) => {
      editor.set(withCurl(editor.form, converted));
      setCommand(null);
    },
    onError: (_, text) => setCommand(text),
  });
  const onPaste = (event: ClipboardEvent) => {
    const text = event.clipboardData.getData("text");
    const input = event.target as HTMLElement;
    if (!input.matches("[type=url], [data-curl]") || !isCurlCommand(text)) return;
    event.preventDefault();
    conversion.mutate(text);
  };
  const { error } = conversion;
  const [field] = error instanceof ApiError ? error.fields : [];
  const problem = field ? `The command ${field.message}.` : error?.message;
  return (
    <div onPaste={onPaste}>
      {children(
        editor.form.target.kind === "url" && (
          <div className="curl-import">
            {command === null ? (
              <Button
                variant="default"
                leftSection={<IconTerminal2 size={15} aria-hidden="true" />}
                loading={conversion.isPending}
                onClick={() => setCommand("")}
              >
                Paste a curl command
              </Button>
            ) : (
              <>
                <Textarea
                  data-curl
                  autoFocus
                  label="curl command"
                  description="It replaces the method, URL, headers and body. Nothing is called."
                  placeholder="curl -X POST https://example.com/hook -d 'a=1'"
                  classNames={{ input: "mono" }}
                  spellCheck={false}
                  autoCapitalize="none"
                  autosize
                  minRows={3}
                  maxRows={12}
                  value={command}
                  error={problem}
                  onChange={(event) => setCommand(event.currentTarget.value)}
                />
                <div className="actions">
                  <Button
                    disabled={!command.trim()}
                    loading={conversion.isPending}
                    onClick={() => conversion.mutate(command)}
                  >
                    Fill in the request
                  </Button>
                  <Button
                    variant="subtle"
                    color="gray"
                    onClick={() => {
                      setCommand(null);
                      conversion.reset();
                    }}
                  >
                    Close
                  </Button>
                </div>
              </>
            )}
            {conversion.data && <Result converted={conversion.data} />}
          </div>
        ),
      )}
    </div>
  );
}

function Result({ converted: { notes, secrets } }: { converted: CurlOut }) {
  return (
    <div
      className={`note ${notes.length + secrets.length ? "warn" : ""}`}
      data-testid="curl-result"
    >
      <div className="grid grow">
        <div className="wrap" role="status">
          <strong>The request is filled in from the curl command.</strong>
          {notes.map((note) => (
            <div key={note}>{capitalize(note)}.</div>
          ))}
        </div>
        {secrets.map((secret) => (
          <RequiredSecret key={secret.name} secret={secret} />
        ))}
      </div>
    </div>
  );
}

/** Stores a secret that the request refers to, unless it exists. */
function RequiredSecret({ secret: { name, content } }: { secret: RequiredSecretOut }) {
  const client = useQueryClient();
  const [value, setValue] = useState("");
  const stored = useQuery({ ...secretsQuery(), retry: false });
  const store = useMutation({
    mutationFn: () =>
      unwrap(
        api.PUT("/api/v1/secrets/{name}", {
          ...RETRY_429,
          params: { path: { name } },
          body: { value },
        }),
      ),
    onSuccess: () => client.invalidateQueries({ queryKey: secretsQuery().queryKey }),
  });
  if (stored.isPending) return null;
  if (stored.data?.items.some((secret) => secret.name === name)) {
    return (
      <div className="wrap">
        The request uses the stored secret <code>{name}</code>.
      </div>
    );
  }
  return (
    <div className="input-with-button">
      <SecretInput
        label={`Secret ${name}`}
        description={`Enter ${content.replace(/,$/, "")}. It is stored encrypted.`}
        value={value}
        error={store.error && inputMessageOf(store.error)}
        onChange={setValue}
        onEnter={() => value && store.mutate()}
      />
      <Button
        size="sm"
        variant="default"
        disabled={!value}
        loading={store.isPending}
        onClick={() => store.mutate()}
      >
        Store secret
      </Button>
    </div>
  );
}

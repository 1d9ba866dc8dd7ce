import { ActionIcon, Button, Input, TextInput } from "@mantine/core";
import { IconPlus, IconX } from "@tabler/icons-react";
import { errorsAt, type FieldError } from "../lib/fields";
import { type ContactForm, linkRow } from "./contact";

/** The owner and the links that alerts show for a job or monitor. */
export function ContactFields({
  form,
  set,
  errors,
}: {
  form: ContactForm;
  set: (change: Partial<ContactForm>) => void;
  errors: readonly FieldError[];
}) {
  const change = (id: string, part: { title?: string; url?: string }) =>
    set({ links: form.links.map((link) => (link.id === id ? { ...link, ...part } : link)) });
  return (
    <>
      <TextInput
        style={{ gridColumn: "span 6" }}
        label="Owner"
        description="A person, team or email address."
        value={form.owner}
        error={errorsAt(errors, "owner")}
        onChange={(event) => set({ owner: event.currentTarget.value })}
      />
      <Input.Wrapper
        style={{ gridColumn: "1 / -1" }}
        label="Links"
        error={errors.find((error) => error.field === "links")?.message}
        labelElement="div"
        description="Included in alerts, such as a runbook."
      >
        {form.links.map((link, index) => (
          <div key={link.id} className="link-row">
            <TextInput
              w="28%"
              aria-label={`Title of link ${index + 1}`}
              placeholder="Runbook"
              value={link.title}
              error={errorsAt(errors, `links.${index}.title`)}
              onChange={(event) => change(link.id, { title: event.currentTarget.value })}
            />
            <TextInput
              className="grow"
              type="url"
              aria-label={`URL of link ${index + 1}`}
              placeholder="https://example.com/runbook"
              value={link.url}
              error={errorsAt(errors, `links.${index}.url`)}
              onChange={(event) => change(link.id, { url: event.currentTarget.value })}
            />
            <ActionIcon
              variant="subtle"
              color="gray"
              size={36}
              aria-label={`Remove link ${index + 1}`}
              onClick={() => set({ links: form.links.filter((other) => other.id !== link.id) })}
            >
              <IconX size={15} aria-hidden="true" />
            </ActionIcon>
          </div>
        ))}
        <Button
          mt={6}
          variant="default"
          leftSection={<IconPlus size={14} aria-hidden="true" />}
          disabled={form.links.length >= 10}
          onClick={() => set({ links: [...form.links, linkRow()] })}
        >
          Add link
        </Button>
      </Input.Wrapper>
    </>
  );
}

import { omitUndefined, optionalText } from "../lib/fields";
import { CredentialSelect } from "./CredentialSelect";
import type { TargetKind } from "./kind";
import {
  BodyFields,
  HeaderFields,
  type MessageForm,
  messageDefinition,
  messageForm,
} from "./MessageFields";
import { TargetInput } from "./TargetInput";

interface SqsForm extends MessageForm {
  sqs: string;
  credential: string;
  message_group: string;
}

/** SQS needs a body, and it must be text. */
function withBody(form: SqsForm): SqsForm {
  return form.bodyKind === "text" ? form : { ...form, bodyKind: "json" };
}

export const sqs: TargetKind<SqsForm> = {
  label: "SQS",
  summary: (target) => `Sends a message to ${target.sqs}`,
  toForm: (target, exact) => ({
    ...messageForm(target, exact),
    sqs: target.sqs ?? "",
    credential: target.credential ?? "",
    message_group: target.message_group ?? "",
  }),
  toTarget: (form, errors) =>
    omitUndefined({
      sqs: form.sqs.trim(),
      credential: optionalText(form.credential),
      message_group: optionalText(form.message_group),
      ...messageDefinition(withBody(form), errors),
    }),
  Fields: (form) => (
    <div className="fields">
      <TargetInput
        form={form}
        name="sqs"
        span={12}
        label="Queue URL"
        required
        placeholder="https://sqs.eu-west-1.amazonaws.com/123456789012/orders"
      />
      <CredentialSelect {...form} />
      <TargetInput
        form={form}
        name="message_group"
        placeholders
        span={12}
        label="Message group"
        description="For FIFO queues, defaults to the job ID."
      />
      <HeaderFields {...form} label="Headers (message attributes)" />
      <BodyFields {...form} value={withBody(form.value)} kinds={["json", "text"]} />
      <TargetInput form={form} name="timeout" duration label="Timeout" placeholder="Default" />
    </div>
  ),
};

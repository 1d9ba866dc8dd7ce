import { omitUndefined, optionalText } from "../lib/fields";
import type { HttpForm } from "./http";
import type { TargetKind } from "./kind";
import {
  BodyFields,
  HeaderFields,
  type MessageForm,
  messageDefinition,
  messageForm,
} from "./MessageFields";
import { TargetInput } from "./TargetInput";

interface AmqpForm extends MessageForm, Pick<HttpForm, "auth"> {
  amqp: string;
  exchange: string;
  routing_key: string;
}

export const amqp: TargetKind<AmqpForm> = {
  label: "RabbitMQ",
  summary: (target) => `Publishes to ${target.exchange ?? target.routing_key} at ${target.amqp}`,
  toForm: (target, exact) => ({
    ...messageForm(target, exact),
    amqp: target.amqp ?? "",
    exchange: target.exchange ?? "",
    routing_key: target.routing_key ?? "",
    auth: { type: "", username: "", password: "", token: "", ...target.auth },
  }),
  toTarget: (form, errors) =>
    omitUndefined({
      amqp: form.amqp.trim(),
      exchange: optionalText(form.exchange),
      routing_key: optionalText(form.routing_key),
      auth: { type: "basic", username: form.auth.username, password: form.auth.password },
      ...messageDefinition(form, errors),
    }),
  Fields(form) {
    const auth = {
      errors: form.errors,
      value: form.value.auth,
      onChange: (change: object) => form.onChange({ auth: { ...form.value.auth, ...change } }),
    };
    return (
      <div className="fields">
        <TargetInput
          form={form}
          name="amqp"
          span={12}
          label="Broker URL"
          required
          description="The path is the virtual host."
          placeholder="amqps://rabbit.example.com/production"
        />
        <TargetInput form={auth} parent="target.auth" name="username" label="User name" required />
        <TargetInput
          form={auth}
          parent="target.auth"
          name="password"
          label="Password"
          required
          placeholder="{{ secret.NAME }}"
        />
        <TargetInput
          form={form}
          name="exchange"
          label="Exchange"
          description="Leave empty for the default exchange."
        />
        <TargetInput
          form={form}
          name="routing_key"
          placeholders
          label="Routing key"
          description="The queue name, if no exchange is set."
        />
        <HeaderFields {...form} />
        <BodyFields {...form} />
        <TargetInput form={form} name="timeout" duration label="Timeout" placeholder="Default" />
      </div>
    );
  },
};

import { ActionIcon } from "@mantine/core";
import { IconArrowDown, IconArrowUp, IconPlus } from "@tabler/icons-react";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { Link } from "react-router";
import { DeliveryWarning } from "../alerts/DeliveryWarning";
import { channelsQuery, rulesQuery } from "../alerts/queries";
import {
  asRouted,
  describeRule,
  positionsAfterMove,
  RULE,
  ruleFormOf,
  sortByPosition,
} from "../alerts/ruleForm";
import { abbreviateList, scopeTitle } from "../alerts/scope";
import type { RuleOut } from "../api/schema";
import { useSession } from "../api/session";
import { ErrorNote } from "../components/ErrorNote";
import { Guarded } from "../components/Guarded";
import { LinkButton } from "../components/LinkButton";
import { SkeletonLines } from "../components/Panel";
import { showFailure } from "../components/Toasts";
import { saveMerged } from "../forms/merge";
import { load } from "../forms/resource";
import { ALL_TAGS } from "../lib/permissions";
import { capitalize } from "../lib/text";
import { useTitle } from "../lib/useTitle";

export default function Rules() {
  useTitle("Rules");
  const client = useQueryClient();
  const rules = useQuery(rulesQuery());
  const refused = useSession().refusal("define", ALL_TAGS);
  const order = sortByPosition(rules.data?.items ?? []);
  const move = useMutation({
    mutationFn: async ({ index, by }: { index: number; by: -1 | 1 }) => {
      for (const { rule, position } of positionsAfterMove(order, index, by)) {
        const stored = await load(RULE, rule.name);
        await saveMerged(RULE, stored, { ...stored.definition, position }, []);
      }
    },
    onError: (error) => showFailure("Could not move the rule", error),
    onSettled: () => client.invalidateQueries({ queryKey: ["rules"] }),
  });
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Rules</h1>
          <div className="dim">Route alerts to channels. The first matching rule applies.</div>
        </div>
        <div className="actions">
          <Guarded reason={refused}>
            {(disabled) => (
              <LinkButton
                to="/rules/new"
                disabled={disabled}
                leftSection={<IconPlus size={15} aria-hidden="true" />}
              >
                New rule
              </LinkButton>
            )}
          </Guarded>
        </div>
      </div>
      {rules.error && !rules.data ? (
        <ErrorNote error={rules.error} retry={() => void rules.refetch()} />
      ) : (
        <div className="grid">
          <DeliveryWarning />
          <section className="panel" aria-label="Rules">
            {!rules.data ? (
              <SkeletonLines />
            ) : (
              <ol className="entries">
                {order.map((rule, index) => (
                  <Row
                    key={rule.name}
                    rule={rule}
                    number={index + 1}
                    last={index === order.length - 1}
                    refused={refused !== null || move.isPending}
                    move={(by) => move.mutate({ index, by })}
                  />
                ))}
                <FallbackRow hasRules={order.length > 0} />
              </ol>
            )}
          </section>
        </div>
      )}
    </>
  );
}

function Row({
  rule,
  number,
  last,
  refused,
  move,
}: {
  rule: RuleOut;
  number: number;
  last: boolean;
  refused: boolean;
  move: (by: -1 | 1) => void;
}) {
  return (
    <li className="entry" data-rule={rule.name} data-off={!rule.enabled || undefined}>
      <span className="entry-number dim num">{number}</span>
      <div className="entry-text">
        <Link className="name entry-name" to={`/rules/${encodeURIComponent(rule.name)}`}>
          {scopeTitle(rule.when)}
        </Link>{" "}
        <span className="dim">
          · {rule.name}
          {!rule.enabled && " · disabled"}
        </span>
        <div>{describeRule(asRouted(ruleFormOf(rule), rule)).join(" ")}</div>
        {rule.error && <div className="tone-warn">{capitalize(rule.error)}.</div>}
        {rule.notes.map((note) => (
          <div key={note} className="tone-warn">
            {capitalize(note)}.
          </div>
        ))}
      </div>
      <div className="entry-actions">
        <ActionIcon
          variant="default"
          size={28}
          disabled={refused || number === 1}
          aria-label={`Move ${rule.name} up`}
          onClick={() => move(-1)}
        >
          <IconArrowUp size={15} aria-hidden="true" />
        </ActionIcon>
        <ActionIcon
          variant="default"
          size={28}
          disabled={refused || last}
          aria-label={`Move ${rule.name} down`}
          onClick={() => move(1)}
        >
          <IconArrowDown size={15} aria-hidden="true" />
        </ActionIcon>
      </div>
    </li>
  );
}

/** The last row, which describes what happens when no rule matches. */
function FallbackRow({ hasRules }: { hasRules: boolean }) {
  const channels = useQuery(channelsQuery());
  if (!channels.data) return null;
  const enabled = channels.data.items.filter((channel) => channel.enabled);
  const defaultChannels = enabled.filter((channel) => channel.default);
  return (
    <li className="entry">
      <span className="entry-number" />
      <div className="entry-text">
        <span className="entry-name">{hasRules ? "All other alerts" : "All alerts"}</span>
        <div>
          {defaultChannels.length
            ? `Notifies the default channels immediately: ${abbreviateList(defaultChannels.map((channel) => channel.name))}.`
            : enabled[0]
              ? `Notifies ${enabled[0].name}, because there is no default channel.`
              : "Notifies nobody: no channel is enabled."}
        </div>
      </div>
    </li>
  );
}

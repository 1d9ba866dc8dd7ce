import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { useParams } from "react-router";
import { ruleChanges, rulesQuery } from "../alerts/queries";
import { RuleFields } from "../alerts/RuleFields";
import { NEW_RULE, type RuleForm, ruleFormOf, ruleFrom, ruleWords } from "../alerts/ruleForm";
import { SettingPage } from "../alerts/SettingPage";
import { scopeTitle } from "../alerts/scope";
import type { RuleOut } from "../api/schema";
import { Lines, Panel } from "../components/Panel";
import { Problem } from "../components/Problem";
import { useTitle } from "../lib/useTitle";
import { NotFound } from "./NotFound";

export default function Rule() {
  const { ref } = useParams();
  const rules = useQuery({ ...rulesQuery(), refetchOnWindowFocus: false });
  useTitle(ref ? `${ref} · Rule` : "New rule");
  if (rules.error && !rules.data) {
    return <Problem error={rules.error} retry={() => void rules.refetch()} />;
  }
  if (!rules.data) {
    return (
      <section className="panel">
        <Lines count={8} />
      </section>
    );
  }
  const rule = rules.data.items.find((one) => one.name === ref);
  if (ref && !rule) return <NotFound what="rule" why="It may have been deleted." />;
  return <Editor key={ref ?? ""} rule={rule ?? null} all={rules.data.items} />;
}

function Editor({ rule, all }: { rule: RuleOut | null; all: readonly RuleOut[] }) {
  const [form, setForm] = useState<RuleForm>(() =>
    rule
      ? ruleFormOf(rule)
      : // Below the others: what they decide stays.
        { ...NEW_RULE, position: 1 + Math.max(-1, ...all.map((one) => one.position)) },
  );
  const set = (change: Partial<RuleForm>) => setForm((before) => ({ ...before, ...change }));
  return (
    <SettingPage
      word="rule"
      name={rule?.name ?? null}
      typed={form.name}
      setName={(name) => set({ name })}
      taken={all.map((one) => one.name)}
      save={() => ruleChanges.put(rule?.name ?? form.name.trim(), ruleFrom(form))}
      remove={() => ruleChanges.remove(rule?.name ?? "")}
      loses="The rules below it will apply instead. This cannot be undone."
      aside={
        <Panel title="In words">
          <div role="status" data-testid="words">
            <strong>{scopeTitle(form.when)}</strong>
            {ruleWords(form).map((one) => (
              <div key={one}>{one}</div>
            ))}
          </div>
        </Panel>
      }
    >
      {(errors) => <RuleFields form={form} set={set} errors={errors} />}
    </SettingPage>
  );
}

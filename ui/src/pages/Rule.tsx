import { useQuery } from "@tanstack/react-query";
import { useParams } from "react-router";
import { rulesQuery } from "../alerts/queries";
import { RuleFields } from "../alerts/RuleFields";
import {
  asRouted,
  describeRule,
  NEW_RULE,
  RULE,
  type RuleForm,
  rulesAfterNew,
} from "../alerts/ruleForm";
import { scopeTitle } from "../alerts/scope";
import type { RuleOut } from "../api/schema";
import { Loading } from "../components/Loading";
import { Panel } from "../components/Panel";
import { EditResource, FormPage } from "../forms";
import { saveMerged } from "../forms/merge";
import { load } from "../forms/resource";

/** A new rule overrides no other, except a more general one, which would hide it. */
function placeNewRule(rules: readonly RuleOut[]): typeof RULE {
  const last = 1 + Math.max(-1, ...rules.map((rule) => rule.position));
  const following = (form: RuleForm) => rulesAfterNew(rules, form.when);
  return {
    ...RULE,
    toBody: (form, errors) =>
      RULE.toBody({ ...form, position: following(form)[0]?.position ?? last }, errors),
    async beforeCreate(form) {
      for (const { name, position } of following(form).toReversed()) {
        const stored = await load(RULE, name);
        await saveMerged(RULE, stored, { ...stored.definition, position: position + 1 }, []);
      }
    },
  };
}

export default function Rule() {
  const rules = useQuery(rulesQuery());
  const { ref } = useParams();
  if (!rules.data) return <Loading query={rules} />;
  const stored = rules.data.items.find(({ name }) => name === ref);
  return (
    <EditResource
      resource={ref ? RULE : placeNewRule(rules.data.items)}
      name={ref}
      blank={NEW_RULE}
    >
      {(editor) => (
        <FormPage
          editor={editor}
          aside={
            <Panel title="Summary">
              <div role="status" data-testid="words">
                <strong>{scopeTitle(editor.form.when)}</strong>
                {describeRule(asRouted(editor.form, stored)).map((sentence) => (
                  <div key={sentence}>{sentence}</div>
                ))}
                {stored?.notes.map((note) => (
                  <div key={note} className="tone-warn">
                    As it is saved, {note}.
                  </div>
                ))}
              </div>
            </Panel>
          }
        >
          <RuleFields editor={editor} />
        </FormPage>
      )}
    </EditResource>
  );
}

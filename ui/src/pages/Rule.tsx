import { useQuery } from "@tanstack/react-query";
import { useParams } from "react-router";
import { rulesQuery } from "../alerts/queries";
import { RuleFields } from "../alerts/RuleFields";
import { describeRule, NEW_RULE, RULE } from "../alerts/ruleForm";
import { scopeTitle } from "../alerts/scope";
import { Loading } from "../components/Loading";
import { Panel } from "../components/Panel";
import { EditResource, FormPage } from "../forms";

export default function Rule() {
  const rules = useQuery(rulesQuery());
  const { ref } = useParams();
  if (!rules.data) return <Loading query={rules} />;
  // A new rule comes last, so that it does not override the existing ones.
  const position = 1 + Math.max(-1, ...rules.data.items.map((rule) => rule.position));
  return (
    <EditResource resource={RULE} name={ref} blank={{ ...NEW_RULE, position }}>
      {(editor) => (
        <FormPage
          editor={editor}
          aside={
            <Panel title="Summary">
              <div role="status" data-testid="words">
                <strong>{scopeTitle(editor.form.when)}</strong>
                {describeRule(editor.form).map((sentence) => (
                  <div key={sentence}>{sentence}</div>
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

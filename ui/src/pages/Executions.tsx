import { History } from "../components/History";
import { useTitle } from "../lib/useTitle";

export default function Executions() {
  useTitle("Runs");
  return (
    <>
      <div className="page-head">
        <h1>Runs</h1>
      </div>
      <History />
    </>
  );
}

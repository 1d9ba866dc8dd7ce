import { ErrorNote } from "../components/ErrorNote";
import { SkeletonLines } from "../components/Panel";
import { useTitle } from "../lib/useTitle";
import { UndoneWork, useUndoneWork } from "../work/UndoneWork";

/** The undone work of all jobs. */
export default function Undone() {
  useTitle("Undone work");
  const list = useUndoneWork();
  const isEmpty = list.data?.pages[0]?.total === 0;
  return (
    <>
      <div className="page-head">
        <div>
          <h1>Undone work</h1>
          <div className="dim">
            {isEmpty && "No run is listed. "}
            If every run of a job matters, a run that failed or was missed stays here until it is
            repaired or marked.
          </div>
        </div>
      </div>
      {list.isPending && <SkeletonLines />}
      {list.data && list.error && <ErrorNote error={list.error} />}
      <UndoneWork />
    </>
  );
}

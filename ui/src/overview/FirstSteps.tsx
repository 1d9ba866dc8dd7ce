import { FirstJob } from "../components/FirstJob";
import { FirstMonitor } from "../monitors/FirstMonitor";

/** The empty state of the overview. It is loaded lazily, because only new namespaces need it. */
export default function FirstSteps() {
  return (
    <>
      <FirstJob />
      <FirstMonitor />
    </>
  );
}

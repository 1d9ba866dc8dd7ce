export function Legend() {
  return (
    <div className="panel-head" style={{ borderTop: "1px solid var(--line)" }}>
      <span className="legend">
        <span>
          <i className="i-good" /> succeeded
        </span>
        <span>
          <i className="i-late" /> late
        </span>
        <span>
          <i className="i-bad" style={{ height: 13 }} /> failed
        </span>
        <span>
          <i className="i-warn" /> skipped
        </span>
        <span>
          <i className="i-quiet" /> cancelled or unknown
        </span>
        <span>
          <i className="i-bad" style={{ width: 22, opacity: 0.25 }} /> down
        </span>
        <span>
          <i style={{ border: "1px solid var(--quiet)", borderRadius: "50%" }} /> upcoming
        </span>
      </span>
    </div>
  );
}

/** A native checkbox with a touch target of 24 px. */
export function RowCheckbox({
  checked,
  indeterminate = false,
  onChange,
  label,
}: {
  checked: boolean;
  /** Shows the mixed state: only some of the rows are selected. */
  indeterminate?: boolean;
  onChange: () => void;
  label: string;
}) {
  return (
    <label className="check">
      <input
        type="checkbox"
        aria-label={label}
        checked={checked}
        ref={(box) => {
          if (box) box.indeterminate = indeterminate;
        }}
        onChange={onChange}
      />
    </label>
  );
}

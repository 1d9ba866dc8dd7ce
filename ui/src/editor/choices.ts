type Choice = string | { value: string; label: string };

/** Adds the current value to a select's options if it is missing, such as one from a newer API. */
export function withCurrentValue(options: readonly Choice[], current: string): Choice[] {
  const has = options.some(
    (option) => (typeof option === "string" ? option : option.value) === current,
  );
  return has ? [...options] : [...options, current];
}

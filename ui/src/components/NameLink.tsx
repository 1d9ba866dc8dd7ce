import { splitName } from "../lib/text";

/**
 * A name in a row of fixed height, as a plain link. A name that does not fit takes two lines. If
 * that is not enough, it loses its middle, because similar names usually differ at an end.
 */
export function NameLink({
  name,
  href,
  className = "",
}: {
  name: string;
  href: string;
  className?: string;
}) {
  const [start, end] = splitName(name);
  return (
    <a
      className={`name long-name ${className}`}
      href={href}
      {...(end && { "aria-label": name, "data-tip": name })}
    >
      <span>{start}</span>
      {end && (
        <span className="name-end">
          <bdi>{end}</bdi>
        </span>
      )}
    </a>
  );
}

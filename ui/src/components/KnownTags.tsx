import { TagsInput, type TagsInputProps } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { channelsQuery } from "../alerts/queries";
import { tagsQuery } from "../api/queries";
import { useSession } from "../api/session";

type Props = TagsInputProps & { value: string[] };

/** A list of names that offers the `known` ones, and says which entries are not among them. */
export function KnownTags({
  known,
  unknownText,
  ...rest
}: Props & { known: string[] | undefined; unknownText?: string | undefined }) {
  const [opened, setOpened] = useState(false);
  const unknown = unknownText && known ? rest.value.filter((name) => !known.includes(name)) : [];
  return (
    <TagsInput
      data={known ?? []}
      limit={50}
      // The suggestions would cover an error, to which the form moves the focus.
      openOnFocus={!rest.error}
      {...rest}
      // An open list would cover the next field or the button, and take the click on it.
      dropdownOpened={opened}
      onDropdownOpen={() => setOpened(true)}
      onDropdownClose={() => setOpened(false)}
      onChange={(value) => {
        setOpened(false);
        rest.onChange?.(value);
      }}
      description={
        unknown.length === 0 ? (
          rest.description
        ) : (
          <span className="tone-warn" role="status">
            {unknownText} {unknown.join(" or ")}.
          </span>
        )
      }
    />
  );
}

/** Tags of jobs and monitors. With `selects`, a tag that nothing has is probably a slip. */
export function TagsField({
  selects = false,
  kind,
  ...rest
}: Props & { selects?: boolean; kind?: "monitor" }) {
  const { namespace } = useSession();
  const jobs = useQuery({ ...tagsQuery("job"), enabled: !kind }).data?.items;
  const monitors = useQuery(tagsQuery("monitor")).data?.items;
  const all = kind ? monitors : jobs && monitors && [...jobs, ...monitors];
  return (
    <KnownTags
      known={all && [...new Set(all.map(({ name }) => name))].sort()}
      unknownText={selects ? `No ${kind ?? "job or monitor"} in ${namespace} has the tag` : ""}
      {...rest}
    />
  );
}

export function ChannelsField(props: Props) {
  const channels = useQuery({ ...channelsQuery(), refetchInterval: false, retry: false });
  const known = channels.data?.items.map(({ name }) => name);
  return <KnownTags known={known} unknownText="There is no channel" {...props} />;
}

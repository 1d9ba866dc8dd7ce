import { skipToken } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { ErrorNote } from "../components/ErrorNote";
import { type Detail, useDetail } from "../components/useDetail";
import { type Identified, load, type Stored } from "./resource";
import { type Editor, type EditorOptions, useEditor } from "./useEditor";
import "./forms.css";

interface Props<F, Out extends Identified> extends EditorOptions<F, Out> {
  /** The name or id of the resource to load; `undefined` for a new one. */
  name: string | undefined;
  children: (editor: Editor<F, Out>) => ReactNode;
}

/** Load a resource, and give its editor to `children`. */
export function EditResource<F, Out extends Identified>(props: Props<F, Out>) {
  return <Subject key={`${props.name}/${props.copy}/${props.variant}`} {...props} />;
}

function Subject<F, Out extends Identified>(props: Props<F, Out>) {
  const { resource, name, copy } = props;
  const detail = useDetail(resource.noun, {
    queryKey: ["form", resource.path, name],
    queryFn: name === undefined ? skipToken : ({ signal }) => load(resource, name, signal),
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
    structuralSharing: false,
    // A copy does not need its original any more.
    ...(copy && { refetchInterval: false }),
  });
  if (name !== undefined && !detail.data && !detail.loss) return detail.fallback;
  return <Loaded {...props} detail={detail} />;
}

function Loaded<F, Out extends Identified>({
  detail,
  children,
  ...options
}: Props<F, Out> & { detail: Detail<Stored<Out>> }) {
  // The form begins with the first response. Later ones only say whether the resource still exists.
  const [stored] = useState(detail.data ?? null);
  const editor = useEditor(options, stored);
  const loss = options.copy ? null : detail.loss;
  if (loss && !editor.dirty) return detail.fallback;
  return (
    <>
      {loss && <ErrorNote error={`${loss}. Copy any changes that you want to keep.`} />}
      {children(editor)}
    </>
  );
}

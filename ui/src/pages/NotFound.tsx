import { Button } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { type ReactNode, useEffect } from "react";
import { Link, useLocation, useParams } from "react-router";
import { executionPageQuery } from "../api/queries";
import { searchQuery } from "../api/search";
import { useSession } from "../api/session";
import { SkeletonLines } from "../components/Panel";
import { hrefOf, namespaceWasGuessed } from "../lib/namespace";
import { capitalize } from "../lib/text";

/** The not-found page. It links to the resource if that exists in another namespace. */
export function NotFound({ what = "page", why }: { what?: string; why?: string }) {
  const { namespace, namespaces } = useSession();
  const { ref = "" } = useParams();
  const { pathname, search, hash } = useLocation();
  const isId = /^[0-9a-f-]{36}$/i.test(ref);
  const hits = useQuery({
    ...searchQuery(isId ? ref : `${what} ${ref}`),
    enabled: ref !== "" && namespaces.length > 1,
  });
  const elsewhere = (hits.data?.items ?? [])
    .filter((hit) => hit.kind === what && (isId || hit.name === ref) && hit.namespace !== namespace)
    .map((hit) => ({ name: hit.namespace, href: hrefOf(pathname, hit.namespace) + search + hash }));
  // Redirect to the only match if the URL named no namespace.
  const target = elsewhere.length === 1 && namespaceWasGuessed() ? elsewhere[0]?.href : undefined;
  useEffect(() => {
    if (target) window.location.replace(target);
  }, [target]);
  // The runs of a deleted job are kept, and are found by its id.
  const runs = useQuery({
    ...executionPageQuery({ job: ref, limit: 1 }),
    enabled: what === "job" && isId,
    placeholderData: undefined,
  });
  if (hits.isLoading || runs.isLoading || target) return <SkeletonLines />;
  const [run] = runs.data?.items ?? [];
  if (run) {
    return (
      <Unavailable title="This job was deleted" why={`The runs of ${run.job_name} are still kept.`}>
        <Button component={Link} to={`/executions?job=${ref}`}>
          View its runs
        </Button>
      </Unavailable>
    );
  }
  return (
    <Unavailable
      title={`${capitalize(what)} not found`}
      why={
        elsewhere.length > 0
          ? `It is not in ${namespace}, but it exists in another namespace.`
          : (why ?? "Check the URL. The page may have moved.")
      }
    >
      {elsewhere.map(({ name, href }) => (
        <Button key={name} component="a" href={href}>
          Open in {name}
        </Button>
      ))}
    </Unavailable>
  );
}

/** Stands in for a page that cannot be shown. Its children are links to other pages. */
export function Unavailable({
  title,
  why,
  children,
}: {
  title: string;
  why: string;
  children?: ReactNode;
}) {
  return (
    <div style={{ padding: "48px 0", maxWidth: 460 }}>
      <h1 style={{ fontSize: "1.25rem", margin: "0 0 6px" }}>{title}</h1>
      <p className="dim">{why}</p>
      <div className="toolbar">
        {children}
        <Button variant="default" component={Link} to="/">
          Go to overview
        </Button>
      </div>
    </div>
  );
}

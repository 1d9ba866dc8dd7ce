import { Button, Center, Loader } from "@mantine/core";
import { lazy, Suspense, useEffect } from "react";
import { useLocation } from "react-router";
import { LiveProvider } from "./api/liveContext";
import { mayOpen, type SessionOut, SessionProvider, signOut, useSessionQuery } from "./api/session";
import { Shell } from "./components/Shell";
import { Toasts } from "./components/Toasts";
import { DEFAULT_NAMESPACE, hrefOf, namespaceIn, resolveNamespace } from "./lib/namespace";
import { useSecondFactorPage } from "./signIn/useSecondFactorPage";
import { WorkDialog } from "./work/WorkDialog";

const SecondFactorPage = lazy(() => import("./signIn/SecondFactorPage"));
const SignIn = lazy(() => import("./pages/SignIn"));

/** Shows the sign-in form, or else the page within its namespace. */
export function Root() {
  const { data: session, isPending } = useSessionQuery();
  const { pathname } = useLocation();
  const namespace = namespaceIn();
  const enrolling = useSecondFactorPage(session);
  if (isPending) return <Loading />;
  if (enrolling) {
    return (
      <Suspense fallback={null}>
        <SecondFactorPage session={enrolling} />
        <Toasts />
      </Suspense>
    );
  }
  if (!session || pathname === "/sign-in") {
    return (
      <Suspense fallback={null}>
        <SignIn />
      </Suspense>
    );
  }
  if (namespace === null) return <ResolveNamespace session={session} />;
  if (!mayOpen(session, namespace)) return <NoAccess session={session} namespace={namespace} />;
  return (
    <SessionProvider session={session} namespace={namespace}>
      <LiveProvider>
        <Shell />
        {/* Inside the router, because these contain links. */}
        <Toasts />
        <WorkDialog />
      </LiveProvider>
    </SessionProvider>
  );
}

export function Loading() {
  return (
    <Center mih="100dvh">
      <Loader size="sm" aria-label="Loading" />
    </Center>
  );
}

function ResolveNamespace({ session }: { session: SessionOut }) {
  useEffect(() => {
    const fallback = session.namespace === "*" ? DEFAULT_NAMESPACE : session.namespace;
    resolveNamespace((name) => mayOpen(session, name), fallback);
  }, [session]);
  return <Loading />;
}

function NoAccess({ session, namespace }: { session: SessionOut; namespace: string }) {
  return (
    <main className="sign-in">
      <h1>No access to {namespace}</h1>
      <p className="dim">
        You are signed in as {(session.user ?? session.key)?.name}, which has no role in this
        namespace.
      </p>
      <div className="toolbar">
        {session.namespaces?.map((name) => (
          <Button key={name} component="a" href={hrefOf("/", name)}>
            Open {name}
          </Button>
        ))}
        <Button variant="default" onClick={() => void signOut(session, location.pathname)}>
          Switch account
        </Button>
      </div>
      <Toasts />
    </main>
  );
}

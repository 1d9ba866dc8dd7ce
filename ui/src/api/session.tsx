import { useQuery, useQueryClient } from "@tanstack/react-query";
import { createContext, type ReactNode, useContext, useEffect, useMemo } from "react";
import { showFailure } from "../components/Toasts";
import { SERVER_URL, SIGN_IN_PATH } from "../lib/base";
import type { Connection } from "../lib/export";
import {
  type Action,
  type Grant,
  highestRole,
  listLimited,
  type RequiredScope,
  type Rights,
  type Role,
  refusalOf,
  uniteTags,
} from "../lib/permissions";
import { keepPaste } from "../start/lastPaste";
import { api, requestContext, unwrap } from "./client";
import { ApiError } from "./problem";

export interface SessionOut {
  auth: "on" | "off";
  role: Role;
  namespace: string;
  namespaces?: string[] | null;
  actions?: string[];
  tags?: string[] | null;
  csrf_token?: string | null;
  key?: { id: string; name: string; prefix: string } | null;
  user?: {
    name: string;
    roles: Record<string, Role>;
    memberships: (Grant & { namespace: string })[];
    sign_in?: "password" | "sso";
    must_enrol?: boolean;
  };
}

export interface Session {
  auth: "on" | "off";
  role: Role;
  /** The name of the key or user. */
  keyName: string | null;
  keyId?: string;
  /** The address of the account, after a sign-in with a password. */
  account?: string;
  /** The namespace in the URL. */
  namespace: string;
  namespaces: readonly string[];
  /** Whether the key or user may read every namespace. */
  allNamespaces: boolean;
  /** The tags that reading is limited to; `null` if it is not. */
  tags: readonly string[] | null;
  /** The roles of a person that are limited to tags or actions. */
  limitedRoles: readonly Grant[];
  /** Returns `null` if the user may perform the action, or else a message that says why not. */
  refusal: (action: Action, scope?: RequiredScope) => string | null;
  signOut: () => Promise<void>;
}

/** A localStorage key written on sign-out. Its `storage` event notifies the other tabs. */
const SIGNED_OUT_KEY = "tocsin.signed-out";

/** The localStorage key of how this browser last signed in. */
export const SIGN_IN_METHOD_KEY = "tocsin.sign-in";

const Context = createContext<Session | null>(null);

const NO_AUTH_SESSION: SessionOut = {
  auth: "off",
  role: "admin",
  namespace: "*",
  csrf_token: null,
};

async function fetchSession(): Promise<SessionOut | null> {
  try {
    return await unwrap(api.GET("/api/v1/session"));
  } catch (error) {
    if (error instanceof ApiError && error.status === 401) return null;
    throw error;
  }
}

/** The server's optional features, from a meta tag that it puts into the page. */
export const features: ReadonlySet<string> = new Set(
  (
    globalThis.document?.querySelector<HTMLMetaElement>('meta[name="tocsin-features"]')?.content ??
    ""
  ).split(" "),
);

export const serverVersion =
  globalThis.document?.querySelector<HTMLMetaElement>('meta[name="tocsin-version"]')?.content ?? "";

/** Loads the session. `data` is `undefined` while loading, and `null` if nobody is signed in. */
export function useSessionQuery() {
  return useQuery({
    queryKey: ["session"],
    queryFn: () => (features.has("session") ? fetchSession() : NO_AUTH_SESSION),
    staleTime: Number.POSITIVE_INFINITY,
    // An admin may change a person's role, and another tab their password.
    refetchInterval: (query) => (query.state.data?.user ? 30_000 : false),
    refetchOnWindowFocus: (query) => (query.state.data?.user ? "always" : false),
    retry: (failures, error) => error instanceof ApiError && error.unreachable && failures < 1_000,
    retryDelay: 2_000,
  });
}

export function SessionProvider({
  session,
  namespace,
  children,
}: {
  session: SessionOut;
  namespace: string;
  children: ReactNode;
}) {
  const client = useQueryClient();
  requestContext.csrf = session.csrf_token ?? null;
  requestContext.namespace = namespace;

  useEffect(() => {
    requestContext.onSignedOut = () => {
      keepPaste(undefined);
      client.setQueryData(["session"], null);
    };
    // Signing out in one tab also hides the data in all other tabs.
    const onStorage = (event: StorageEvent) => {
      if (event.key === SIGNED_OUT_KEY) requestContext.onSignedOut();
    };
    window.addEventListener("storage", onStorage);
    return () => {
      window.removeEventListener("storage", onStorage);
      requestContext.onSignedOut = () => {};
    };
  }, [client]);

  const method = session.user?.sign_in ?? "key";
  useEffect(() => localStorage.setItem(SIGN_IN_METHOD_KEY, method), [method]);

  const value = useMemo<Session>(() => {
    // A user's roles depend on the namespace.
    const grants: Grant[] = session.user
      ? session.user.memberships.filter((own) => [namespace, "*"].includes(own.namespace))
      : [{ role: session.role, actions: session.actions ?? null, tags: session.tags ?? null }];
    const rights: Rights = {
      grants,
      allNamespaces: session.user ? "*" in session.user.roles : session.namespace === "*",
      isKey: !session.user,
    };
    return {
      auth: session.auth,
      role: highestRole(grants),
      keyName: (session.user ?? session.key)?.name ?? null,
      keyId: session.key?.id,
      account: session.user?.sign_in === "password" ? session.user.name : undefined,
      namespace,
      namespaces: [...new Set([namespace, ...(session.namespaces ?? [])])].sort(),
      allNamespaces: rights.allNamespaces,
      tags: uniteTags(grants),
      limitedRoles: session.user ? listLimited(grants) : [],
      refusal: (action, scope) => refusalOf(rights, action, scope),
      signOut: () => signOut(session),
    };
  }, [session, namespace]);
  return <Context value={value}>{children}</Context>;
}

/** Makes `refusal` judge the actions on a job or monitor that has these tags. */
export function WithTags({
  tags,
  children,
}: {
  tags: readonly string[] | undefined;
  children: ReactNode;
}) {
  const session = useSession();
  const value = useMemo<Session>(
    () => ({ ...session, refusal: (action, scope) => session.refusal(action, { tags, ...scope }) }),
    [session, tags],
  );
  return <Context value={value}>{children}</Context>;
}

/** The connection settings to use in copyable curl and Python snippets. */
export function useConnection(): Connection {
  const { auth, namespace } = useSession();
  return { origin: SERVER_URL, key: auth === "on", namespace };
}

/** Whether the key or user has a role in a namespace, which need not exist yet. */
export function mayOpen(session: SessionOut, namespace: string): boolean {
  const granted = session.user ? Object.keys(session.user.roles) : [session.namespace];
  return granted.includes("*") || granted.includes(namespace);
}

/** Ends the session in all tabs, and loads `next`. */
export async function signOut(session: SessionOut, next = SIGN_IN_PATH): Promise<void> {
  requestContext.csrf = session.csrf_token ?? null;
  try {
    await unwrap(api.DELETE("/api/v1/session"));
  } catch (error) {
    const hasEnded = error instanceof ApiError && error.status === 401;
    if (!hasEnded) return showFailure("You are still signed in", error);
  }
  keepPaste(undefined);
  localStorage.setItem(SIGNED_OUT_KEY, new Date().toISOString());
  window.location.assign(next);
}

export function useSession(): Session {
  const session = useContext(Context);
  if (!session) throw new Error("there is no SessionProvider around");
  return session;
}

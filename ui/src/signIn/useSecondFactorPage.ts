import { useState } from "react";
import { useLocation } from "react-router";
import type { SessionOut } from "../api/session";

export const SECOND_FACTOR_HASH = "#second-factor";

/**
 * Returns the session for which to show the page "Second factor", if any. The page then stays
 * until it is left: enrolling replaces the session, which must not hide the recovery codes.
 */
export function useSecondFactorPage(session: SessionOut | null | undefined) {
  const { hash } = useLocation();
  const [shown, setShown] = useState<SessionOut>();
  // Enrolling needs the password, so a reset link comes first.
  const hasLink = /^#(link|key)=/.test(hash);
  const wanted = session?.user?.must_enrol || hash === SECOND_FACTOR_HASH;
  if (hasLink) return undefined;
  if (wanted && session?.user?.sign_in === "password" && session !== shown) setShown(session);
  return shown;
}

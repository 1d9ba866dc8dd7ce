import { useLayoutEffect, useRef } from "react";
import { NavigationType, ScrollRestoration, useLocation, useNavigationType } from "react-router";

/** Opens a page at its top. Back, Forward and a change of the query keep the position. */
export function PageScroll() {
  const { pathname, hash } = useLocation();
  const navigation = useNavigationType();
  const shownPath = useRef(pathname);
  // Positions are saved by path, so the router alone would also restore one after a link.
  useLayoutEffect(() => {
    if (shownPath.current === pathname) return;
    shownPath.current = pathname;
    if (navigation !== NavigationType.Pop && !hash) window.scrollTo(0, 0);
  }, [pathname, hash, navigation]);
  return <ScrollRestoration getKey={(location) => location.pathname} />;
}

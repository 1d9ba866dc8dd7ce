import { useEffect, useLayoutEffect, useRef, useState } from "react";
import { serverTime } from "../lib/clock";
import { useZone } from "../lib/prefs";
import { exactTime, relativeTime } from "../lib/time";

const OPEN_DELAY_MS = 250;
const CLOSE_DELAY_MS = 120;
const GAP = 7;
const EDGE = 6;

interface ActiveTooltip {
  anchor: HTMLElement;
  text: string;
}

/**
 * One shared tooltip for all elements with `data-tip` (a text) or `data-at` (a timestamp). A list
 * has hundreds of these, and a tooltip component for each would dominate the cost of scrolling.
 *
 * It opens on hover, focus and touch, stays open under the pointer, and closes on Escape.
 */
export function Tooltips() {
  const zone = useZone();
  const [shown, setShown] = useState<ActiveTooltip | null>(null);
  const box = useRef<HTMLDivElement>(null);

  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let current: HTMLElement | null = null;
    let tapping = false;
    const show = () => {
      const text = current?.isConnected ? tooltipText(current, zone) : "";
      setShown(current && text ? { anchor: current, text } : null);
    };
    // Charts change their `data-tip` as the pointer moves.
    const observer = new MutationObserver(show);
    const schedule = (anchor: HTMLElement | null, delay: number) => {
      clearTimeout(timer);
      timer = setTimeout(() => {
        current = anchor;
        observer.disconnect();
        if (anchor) observer.observe(anchor, { attributeFilter: ["data-tip"] });
        show();
      }, delay);
    };
    const onOver = (event: Event) => {
      const target = event.target as Element;
      // Keep the tooltip open while the pointer is over it.
      if (target.closest?.(".tip")) {
        clearTimeout(timer);
        return;
      }
      const anchor = target.closest?.<HTMLElement>("[data-tip], [data-at]") ?? null;
      if (anchor === current) clearTimeout(timer);
      else schedule(anchor, anchor ? OPEN_DELAY_MS : CLOSE_DELAY_MS);
    };
    // A tap on something that takes no focus, such as a chart, focuses the page around it.
    const isTapOnPage = (focused: EventTarget | null) =>
      tapping && focused instanceof Element && focused.matches("main");
    const endTap = () => {
      tapping = false;
    };
    const onFocus = (event: FocusEvent) => {
      const target = event.target as Element;
      if (isTapOnPage(target)) return;
      const anchor = target.matches(":focus-visible, .guarded")
        ? (target.closest<HTMLElement>("[data-tip], [data-at]") ??
          target.querySelector<HTMLElement>("[data-tip], [data-at]"))
        : null;
      schedule(anchor, anchor ? OPEN_DELAY_MS : 0);
    };
    const onTouch = (event: PointerEvent) => {
      if (event.pointerType !== "touch") {
        if (current) schedule(null, 0);
        return;
      }
      const anchor = (event.target as Element).closest<HTMLElement>("[data-tip], [data-at]");
      tapping = true;
      schedule(anchor, 0);
    };
    const close = () => {
      if (current) schedule(null, 0);
      else clearTimeout(timer);
    };
    const onBlur = (event: FocusEvent) => {
      if (!isTapOnPage(event.relatedTarget)) close();
    };
    const onKey = (event: KeyboardEvent) => {
      if (event.key === "Escape") close();
    };
    document.addEventListener("pointerover", onOver);
    document.addEventListener("pointerdown", onTouch);
    document.addEventListener("pointercancel", endTap);
    document.addEventListener("click", endTap, true);
    document.addEventListener("focusin", onFocus);
    document.addEventListener("focusout", onBlur);
    document.addEventListener("keydown", onKey);
    window.addEventListener("scroll", close, { capture: true, passive: true });
    return () => {
      clearTimeout(timer);
      observer.disconnect();
      document.removeEventListener("pointerover", onOver);
      document.removeEventListener("pointerdown", onTouch);
      document.removeEventListener("pointercancel", endTap);
      document.removeEventListener("click", endTap, true);
      document.removeEventListener("focusin", onFocus);
      document.removeEventListener("focusout", onBlur);
      document.removeEventListener("keydown", onKey);
      window.removeEventListener("scroll", close, { capture: true });
    };
  }, [zone]);

  useLayoutEffect(() => {
    const tip = box.current;
    if (!tip || !shown) return;
    const anchorRect = shown.anchor.getBoundingClientRect();
    const tipRect = tip.getBoundingClientRect();
    const above = anchorRect.top - tipRect.height - GAP;
    const left = anchorRect.left + anchorRect.width / 2 - tipRect.width / 2;
    tip.style.top = `${above >= EDGE ? above : anchorRect.bottom + GAP}px`;
    tip.style.left = `${Math.max(EDGE, Math.min(left, document.documentElement.clientWidth - tipRect.width - EDGE))}px`;
    tip.style.visibility = "visible";
    shown.anchor.setAttribute("aria-describedby", "tip");
    return () => shown.anchor.removeAttribute("aria-describedby");
  }, [shown]);

  if (!shown) return null;
  return (
    <div className="tip" id="tip" role="tooltip" ref={box} key={shown.text}>
      {shown.text}
    </div>
  );
}

function tooltipText(anchor: HTMLElement, zone: string): string {
  if (anchor.dataset.at === undefined) return anchor.dataset.tip ?? "";
  const at = Number(anchor.dataset.at);
  return `${exactTime(at, zone)}\n${relativeTime(at, serverTime.now())}`;
}

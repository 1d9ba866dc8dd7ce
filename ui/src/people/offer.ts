import { features, type SessionOut } from "../api/session";

const storageKey = (keyId: string | undefined) => `tocsin.account-offer.${keyId}`;

/** The offer of an account, from an admin key's first sign-in in this browser until it is closed. */
export const accountOffer = {
  open({ key, actions, tags }: SessionOut): void {
    const mayInvite = features.has("passwords") && actions?.includes("admin") && !tags;
    if (mayInvite && !localStorage.getItem(storageKey(key?.id))) {
      localStorage.setItem(storageKey(key?.id), "open");
    }
  },
  isOpen: (keyId: string | undefined) => localStorage.getItem(storageKey(keyId)) === "open",
  close: (keyId: string | undefined) => localStorage.setItem(storageKey(keyId), "closed"),
};

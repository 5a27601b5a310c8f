// The bearer token of this tab. It is in sessionStorage, so it ends with the tab and no other origin can send it.
import { Observable } from "./observable";

const KEY = "token";

/** `problem` says why the last token was dropped. */
export const credentials = new Observable<{ token: string | null; problem?: string }>({ token: sessionStorage.getItem(KEY) });

export function readToken(): string | null {
    return credentials.value.token;
}

export function storeToken(token: string): void {
    sessionStorage.setItem(KEY, token);
    credentials.set({ token });
}

export function rejectToken(problem: string): void {
    sessionStorage.removeItem(KEY);
    credentials.set({ token: null, problem });
}

/** The reload drops everything that was read with the token. */
export function signOut(): void {
    sessionStorage.removeItem(KEY);
    history.replaceState(null, "", "/");
    location.reload();
}

/** Whether it can be sent in a header and in a WebSocket's subprotocol. */
export function isWellFormed(token: string): boolean {
    return /^[\w.~+-]+$/.test(token);
}

/** Takes the token out of an address such as `swarm ui` prints, and out of the tab's history. */
export function takeTokenFromAddress(): void {
    const token = /^#token=(.*)$/.exec(location.hash)?.[1];
    if (token === undefined) return;
    history.replaceState(null, "", "/#/");
    if (isWellFormed(token)) storeToken(token);
    else rejectToken("the token in the address is damaged");
}

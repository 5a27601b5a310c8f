// The page for a tab without a token.
import { isWellFormed, rejectToken, storeToken } from "../api/token";
import { sentence } from "../model/format";
import { Field, textOf } from "../ui/dialog";
import { Notice } from "../ui/states";

export function Brand() {
    return <span class="brand"><img src="/console/logo.svg" alt="" width="26" height="26" />Swarm</span>;
}

function signIn(form: HTMLFormElement): void {
    const token = textOf(new FormData(form), "token");
    if (isWellFormed(token)) storeToken(token);
    else rejectToken("that is not a token: paste only the token, without quotes or spaces");
}

export function SignIn({ problem }: { problem?: string }) {
    const isManager = location.protocol === "https:";
    return (
        <main class="centered">
            <form class="card sign-in" onSubmit={(event) => { event.preventDefault(); signIn(event.currentTarget); }}>
                <Brand />
                <h1>Sign in</h1>
                {problem && <Notice tone="bad">{sentence(problem)}</Notice>}
                <Field label="Token" hint="It is kept in this tab until you close it or sign out.">
                    <input name="token" type="password" autocomplete="current-password" required autofocus />
                </Field>
                <button type="submit" class="primary">Sign in</button>
                {isManager
                    ? <p class="muted">No token? An admin can make one with <code>swarm token create NAME --role read</code></p>
                    : <p class="muted">Open the whole address that <code>swarm ui</code> has printed, or paste its part after <code>#token=</code></p>}
            </form>
        </main>
    );
}

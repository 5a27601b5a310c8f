// The page for a tab without a token.
import { useEffect, useRef, useState } from "preact/hooks";
import { asError, get } from "../api/client";
import { type Provider, beginSignIn } from "../api/oidc";
import { credentials, isWellFormed, rejectToken, storeToken } from "../api/token";
import { sentence, visible } from "../model/format";
import { Field, textOf } from "../ui/dialog";
import { Notice } from "../ui/states";

export function Brand({ name = "Swarm" }: { name?: string }) {
    return <span class="brand"><img src="/console/logo.svg" alt="" width="26" height="26" />{name}</span>;
}

function signIn(form: HTMLFormElement): void {
    const token = textOf(new FormData(form), "token");
    if (isWellFormed(token)) storeToken(token);
    else rejectToken("that is not a token: paste only the token, without quotes or spaces");
}

/** The provider returns only to the console's host name, so other addresses do not offer it. */
function useProvider(isManager: boolean): Provider | undefined {
    const [provider, setProvider] = useState<Provider>();
    useEffect(() => {
        if (!isManager || location.port !== "") return;
        get<{ Host: string; Provider?: Provider }>("/swarm.v1/console/sign-in").then(
            (answer) => setProvider(answer.Host === location.host ? answer.Provider : undefined),
            (thrown) => credentials.set({ ...credentials.value, problem: asError(thrown).message }),
        );
    }, []);
    return provider;
}

function ProviderSignIn({ provider }: { provider: Provider }) {
    const rule = useRef<HTMLInputElement>(null);
    const begin = () => beginSignIn(provider, rule.current?.value.trim() ?? "").catch((thrown) => rejectToken(asError(thrown).message));
    return (
        <>
            <button type="button" class="primary" onClick={begin}>Continue with {new URL(provider.Issuer).hostname}</button>
            <details>
                <summary>Choose a rule</summary>
                <Field label="Rule" hint="Empty: of those that match you, the one with the highest role."><input ref={rule} autocapitalize="off" spellcheck={false} /></Field>
            </details>
        </>
    );
}

export function SignIn({ problem }: { problem?: string }) {
    const isManager = location.protocol === "https:";
    const provider = useProvider(isManager);
    return (
        <main class="centered">
            <form class="card sign-in" onSubmit={(event) => { event.preventDefault(); signIn(event.currentTarget); }}>
                <Brand />
                <h1>Sign in</h1>
                {problem && <Notice tone="bad">{visible(sentence(problem))}</Notice>}
                {provider && <ProviderSignIn provider={provider} />}
                <Field label="Token" hint="It is kept in this browser until you sign out.">
                    <input name="token" type="password" autocomplete="current-password" required autofocus />
                </Field>
                <button type="submit" class={provider ? undefined : "primary"}>Sign in</button>
                {isManager
                    ? <p class="muted">No token? An admin can make one with <code>swarm token create NAME --role read</code></p>
                    : <p class="muted">Open the whole address that <code>swarm ui</code> has printed, or paste its part after <code>#token=</code></p>}
            </form>
        </main>
    );
}

// The fields of a form that take a registry's login.
import type { ComponentChildren } from "preact";
import { Field, textOf } from "../ui/dialog";

export interface Login {
    username: string;
    password: string;
}

export function loginOf(form: FormData): Login | undefined {
    const username = textOf(form, "user");
    return username === "" ? undefined : { username, password: String(form.get("password")) };
}

export function RegistryLogin({ children }: { children?: ComponentChildren }) {
    return (
        <details>
            <summary>Registry login</summary>
            {children}
            <Field label="User"><input name="user" autocomplete="off" autocapitalize="off" /></Field>
            <Field label="Password" hint="The swarm keeps the login for later pulls."><input name="password" type="password" autocomplete="new-password" /></Field>
        </details>
    );
}

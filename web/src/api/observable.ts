// A value that components can follow.
import { useLayoutEffect, useState } from "preact/hooks";

export class Observable<T> {
    private readonly listeners = new Set<() => void>();

    constructor(public value: T) {}

    set(value: T): void {
        this.value = value;
        for (const listener of [...this.listeners]) listener();
    }

    /** Returns the function that unsubscribes. */
    subscribe(listener: () => void): () => void {
        this.listeners.add(listener);
        return () => void this.listeners.delete(listener);
    }
}

export function useObservable<T>(observable: Observable<T>): T {
    const [, rerender] = useState({});
    const value = observable.value;
    useLayoutEffect(() => {
        if (observable.value !== value) rerender({});
        return observable.subscribe(() => rerender({}));
    }, [observable]);
    return value;
}

// A table that sorts, filters and pages its rows. On a phone each row becomes a small card.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { byName, count } from "../model/format";
import { type Health, troubleFirst } from "../model/health";
import { Icon } from "./icon";
import { Empty } from "./states";

const PAGE_ROWS = 50;

export interface Column<T> {
    title: string;
    cell: (row: T) => ComponentChildren;
    /** Without it the column cannot be sorted. */
    sortKey?: (row: T) => string | number;
    /** `number` and `actions` are aligned right; `actions` has no visible title. */
    kind?: "number" | "actions";
}

interface TableProps<T> {
    /** What the rows are, in the plural. */
    noun: string;
    rows: T[];
    rowKey: (row: T) => string;
    columns: (Column<T> | false)[];
    /** The text that the filter searches. Without it there is no filter. */
    searchText?: (row: T) => string;
    /** With it, rows in trouble come first until the user sorts by a column. */
    healthOf?: (row: T) => Health;
    empty: ComponentChildren;
}

interface Order {
    title: string;
    isDescending: boolean;
}

function sorted<T>(rows: T[], sortKey: Column<T>["sortKey"], isDescending: boolean): T[] {
    if (sortKey === undefined) return rows;
    const compare = (a: string | number, b: string | number) => (typeof a === "number" ? a - Number(b) : byName(a, String(b)));
    return rows.map((row) => ({ row, key: sortKey(row) }))
        .sort((a, b) => compare(a.key, b.key) * (isDescending ? -1 : 1))
        .map(({ row }) => row);
}

function Heading<T>({ column, order, setOrder }: { column: Column<T>; order?: Order; setOrder: (order: Order) => void }) {
    const { title, kind, sortKey } = column;
    if (sortKey === undefined) return <th scope="col" class={kind}><span class={kind === "actions" ? "unseen" : undefined}>{title}</span></th>;
    const isSorted = order?.title === title;
    return (
        <th scope="col" class={kind} aria-sort={isSorted ? (order.isDescending ? "descending" : "ascending") : undefined}>
            <button type="button" onClick={() => setOrder({ title, isDescending: isSorted ? !order.isDescending : kind === "number" })}>
                {title}{isSorted && <Icon name={order.isDescending ? "down" : "up"} />}
            </button>
        </th>
    );
}

export function SearchBox({ label, value, onChange }: { label: string; value: string; onChange: (value: string) => void }) {
    return (
        <label class="search-box">
            <Icon name="search" />
            <input type="search" aria-label={label} placeholder={label} value={value} onInput={(event) => onChange(event.currentTarget.value)} />
        </label>
    );
}

export function Table<T>({ noun, rows, rowKey, columns, searchText, healthOf, empty }: TableProps<T>) {
    const [filter, setFilter] = useState("");
    const [order, setOrder] = useState<Order>();
    const [wantedPage, setPage] = useState(0);
    const shownColumns = columns.filter((column) => column !== false);
    const words = filter.toLowerCase().split(/\s+/).filter(Boolean);
    const matches = (text: string) => words.every((word) => text.includes(word));
    const matching = searchText && words.length > 0 ? rows.filter((row) => matches(searchText(row).toLowerCase())) : rows;
    const pages = Math.ceil(matching.length / PAGE_ROWS);
    const page = Math.max(0, Math.min(wantedPage, pages - 1));
    const first = page * PAGE_ROWS;
    const sortKey = shownColumns.find((column) => column.title === order?.title)?.sortKey;
    const shown = sorted(healthOf ? troubleFirst(matching, healthOf) : matching, sortKey, order?.isDescending ?? false).slice(first, first + PAGE_ROWS);
    return (
        <>
            {searchText && rows.length > 0 && (
                <div class="toolbar">
                    <SearchBox label={`Filter ${noun}`} value={filter} onChange={(text) => { setFilter(text); setPage(0); }} />
                </div>
            )}
            {rows.length === 0 && empty}
            {rows.length > 0 && shown.length === 0 && <Empty icon="search" title={`No ${noun} match`}>Try fewer words, or clear the filter.</Empty>}
            {shown.length > 0 && (
                <table aria-label={noun}>
                    <thead><tr>{shownColumns.map((column) => <Heading key={column.title} {...{ column, order, setOrder }} />)}</tr></thead>
                    <tbody>
                        {shown.map((row) => (
                            <tr key={rowKey(row)}>
                                {shownColumns.map(({ title, kind, cell }) => <td key={title} class={kind} data-title={title}>{cell(row)}</td>)}
                            </tr>
                        ))}
                    </tbody>
                </table>
            )}
            {pages > 1 && (
                <div class="pager">
                    <span class="muted" role="status">{count(first + 1)}–{count(first + shown.length)} of {count(matching.length)} {noun}</span>
                    <button type="button" aria-disabled={page === 0} onClick={() => setPage(Math.max(0, page - 1))}>Previous</button>
                    <button type="button" aria-disabled={page === pages - 1} onClick={() => setPage(Math.min(pages - 1, page + 1))}>Next</button>
                </div>
            )}
        </>
    );
}

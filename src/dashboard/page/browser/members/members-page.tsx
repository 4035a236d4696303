import type { JSX } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { formatCount } from "../../../shared/format.ts";
import { countStates, type Member, memberStates } from "../../../shared/member.ts";
import {
  emptyFilter,
  filterMembers,
  frequentTags,
  type MemberFilter,
  readFilter,
  type SortColumn,
  sortMembers,
  writeFilter,
} from "../../member-filter.ts";
import { StateShape, stateLabels } from "../parts/state-mark.tsx";
import { linkTo, replaceLocation } from "../place.ts";
import { MemberTable } from "./member-table.tsx";
import { MemberTiles } from "./member-tiles.tsx";

interface MembersPageProps {
  readonly members: readonly Member[];
  readonly params: URLSearchParams;
}

/** Lists all members, to be filtered and sorted. The filter is stored in the page's URL. */
export function MembersPage({ members, params }: MembersPageProps): JSX.Element {
  const filter = readFilter(params);
  const [order, setOrder] = useState<{ readonly column: SortColumn; readonly isDescending: boolean }>({
    column: "state",
    isDescending: false,
  });
  const sorted = useMemo(() => sortMembers(members, order.column, order.isDescending), [members, order]);
  const shown = useMemo(() => filterMembers(sorted, filter), [sorted, params.toString()]);
  const isTiled = params.get("view") === "tiles";
  const show = (next: MemberFilter, tiled: boolean): void => {
    const address = new URLSearchParams(writeFilter(next));
    if (tiled) address.set("view", "tiles");
    replaceLocation(linkTo(["members"], address.toString()));
  };
  const change = (part: Partial<MemberFilter>): void => show({ ...filter, ...part }, isTiled);
  const sortBy = (column: SortColumn): void =>
    setOrder({ column, isDescending: order.column === column && !order.isDescending });
  return (
    <div class="members">
      <h1 class="hidden">Members</h1>
      <FilterBar filter={filter} members={members} change={change} />
      <div class="above">
        <p class="found" role="status">
          {shown.length === members.length
            ? formatCount(members.length, "member")
            : `${shown.length.toLocaleString("en")} of ${formatCount(members.length, "member")}`}
          {shown.length < members.length && (
            <button type="button" class="link" onClick={() => change(emptyFilter)}>
              Show all
            </button>
          )}
        </p>
        <fieldset>
          <legend class="hidden">View</legend>
          {(["Table", "Tiles"] as const).map((title) => {
            const tiled = title === "Tiles";
            return (
              <button key={title} type="button" aria-pressed={tiled === isTiled} onClick={() => show(filter, tiled)}>
                {title}
              </button>
            );
          })}
          <button type="button" onClick={() => location.assign(linkTo(["map"]))}>
            Map
          </button>
        </fieldset>
      </div>
      {isTiled ? (
        <MemberTiles members={shown} />
      ) : (
        <MemberTable members={shown} column={order.column} isDescending={order.isDescending} sortBy={sortBy} />
      )}
    </div>
  );
}

interface FilterBarProps {
  readonly filter: MemberFilter;
  readonly members: readonly Member[];
  change(part: Partial<MemberFilter>): void;
}

function FilterBar({ change, filter, members }: FilterBarProps): JSX.Element {
  const counts = useMemo(() => countStates(members), [members]);
  const tags = useMemo(() => frequentTags(members), [members]);
  const search = useRef<HTMLInputElement>(null);
  useSlashKey(search);
  const { states, tag, text } = filter;
  const offered = memberStates.filter((state) => counts[state] > 0 || states.includes(state));
  return (
    <search class="filters">
      <input
        ref={search}
        type="search"
        aria-label="Search members"
        placeholder="Search names, versions, tags ( / )"
        value={text}
        onInput={(event) => change({ text: event.currentTarget.value })}
      />
      <input
        type="search"
        aria-label="Tag"
        placeholder="Tag, such as role=web"
        list="tags"
        value={tag}
        onInput={(event) => change({ tag: event.currentTarget.value })}
      />
      <datalist id="tags">
        {tags.map((one) => (
          <option key={one} value={one} />
        ))}
      </datalist>
      <fieldset>
        <legend class="hidden">Status</legend>
        {offered.map((state) => {
          const isChosen = states.includes(state);
          const others = states.filter((one) => one !== state);
          return (
            <button
              key={state}
              type="button"
              aria-pressed={isChosen}
              onClick={() => change({ states: isChosen ? others : [...states, state] })}
            >
              <StateShape state={state} />
              {stateLabels[state]} <span class="muted">{counts[state].toLocaleString("en")}</span>
            </button>
          );
        })}
      </fieldset>
    </search>
  );
}

/** Makes the key "/" focus the search field, as on many sites. */
function useSlashKey(search: { readonly current: HTMLInputElement | null }): void {
  useEffect(() => {
    const press = (event: KeyboardEvent): void => {
      if (event.key !== "/" || event.target instanceof HTMLInputElement) return;
      event.preventDefault();
      search.current?.focus();
    };
    addEventListener("keydown", press);
    return () => removeEventListener("keydown", press);
  }, [search]);
}

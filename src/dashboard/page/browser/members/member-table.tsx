import type { JSX, TargetedKeyboardEvent } from "preact";
import { abridge } from "../../../../base/text/abridge.ts";
import { servicesOf } from "../../../../services/instances.ts";
import { type Member, shownTags, stateOf } from "../../../shared/member.ts";
import { nameWithVersions } from "../../../shared/services.ts";
import type { SortColumn } from "../../member-filter.ts";
import { MemberLink } from "../parts/member-link.tsx";
import { StateMark } from "../parts/state-mark.tsx";
import { useScrollArea, visibleRows } from "./scroll-area.ts";

const servicesMax = 3;

const columns: readonly { readonly column?: SortColumn; readonly title: string }[] = [
  { column: "state", title: "Status" },
  { column: "name", title: "Name" },
  { column: "address", title: "Address" },
  { title: "Services and tags" },
  { column: "protocol", title: "Protocol" },
];

interface MemberTableProps {
  readonly members: readonly Member[];
  readonly column: SortColumn;
  readonly isDescending: boolean;
  sortBy(column: SortColumn): void;
}

/** A table for any number of members: only the visible rows are drawn. */
export function MemberTable({ column: sorted, isDescending, members, sortBy }: MemberTableProps): JSX.Element {
  const area = useScrollArea();
  const { ref, rowHeight, update } = area;
  const { first, last } = visibleRows(area, members.length);
  const scrollMargins = {
    marginTop: `${first * rowHeight}px`,
    marginBottom: `${(members.length - last) * rowHeight}px`,
  };
  return (
    <div ref={ref} class="scroll" onScroll={update}>
      <table class="list" style={scrollMargins} aria-rowcount={members.length + 1} onKeyDown={moveBetweenRows}>
        <thead>
          <tr aria-rowindex={1}>
            {columns.map(({ column, title }) => (
              <th key={title} scope="col" aria-sort={toAriaSort(column === sorted, isDescending)}>
                {column === undefined ? (
                  title
                ) : (
                  <button type="button" onClick={() => sortBy(column)}>
                    {title}
                  </button>
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {members.slice(first, last).map((member, i) => (
            <MemberRow key={member.name} member={member} index={first + i + 2} />
          ))}
        </tbody>
      </table>
      {members.length === 0 && <p class="notice">No member matches the filter.</p>}
    </div>
  );
}

function toAriaSort(isSorted: boolean, isDescending: boolean): "ascending" | "descending" | undefined {
  if (!isSorted) return undefined;
  return isDescending ? "descending" : "ascending";
}

function MemberRow({ index, member }: { readonly index: number; readonly member: Member }): JSX.Element {
  const { address, name, port, versions } = member;
  return (
    <tr aria-rowindex={index}>
      <td>
        <StateMark state={stateOf(member)} />
      </td>
      <th scope="row">
        <MemberLink name={name} />
        <span class="text second-line">
          <Tags member={member} />
        </span>
      </th>
      <td class="text address">
        {address}
        <span class="muted">:{port}</span>
      </td>
      <td class="text tags">
        <Tags member={member} />
      </td>
      <td class="number">{versions.delegateCurrent}</td>
    </tr>
  );
}

function Tags({ member }: { readonly member: Member }): JSX.Element {
  const services = abridge(nameWithVersions(servicesOf(member)), servicesMax).join(", ");
  return (
    <>
      {services !== "" && <span class="tag">{services}</span>}
      {shownTags(member).map(([tag, value]) => (
        <span key={tag} class="tag">
          <span class="muted">{tag}=</span>
          {value}
        </span>
      ))}
    </>
  );
}

/** Moves the focus to the next or previous row on an arrow key. The browser then scrolls, so more rows are drawn. */
function moveBetweenRows(event: TargetedKeyboardEvent<HTMLElement>): void {
  const row = (event.target as Element).closest("tbody tr");
  const next = event.key === "ArrowDown" ? row?.nextElementSibling : row?.previousElementSibling;
  const link = next?.querySelector("a");
  if (!["ArrowDown", "ArrowUp"].includes(event.key) || !link) return;
  event.preventDefault();
  link.focus();
}

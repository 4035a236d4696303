/**
 * Makes a double click on a main button, and an Enter key that is held down, count once. The server can answer between
 * two clicks, so it is not enough to disable a button during its request.
 */
export function ignoreRepeatedClicks(): void {
  const cancel = (event: Event): void => {
    event.preventDefault();
    event.stopPropagation();
  };
  const onClick = (event: MouseEvent): void => {
    if (event.detail > 1 && (event.target as Element).closest("button.main")) cancel(event);
  };
  const onKey = (event: KeyboardEvent): void => {
    if (event.repeat && event.key === "Enter" && !(event.target instanceof HTMLTextAreaElement)) cancel(event);
  };
  addEventListener("click", onClick, { capture: true });
  addEventListener("keydown", onKey, { capture: true });
}

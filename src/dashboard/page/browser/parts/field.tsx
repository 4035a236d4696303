import type { JSX } from "preact";

interface FieldProps {
  readonly label: string;
  readonly value: string;
  readonly id?: string;
  readonly hint?: string;
  readonly isRequired?: boolean;
  set(value: string): void;
}

/** One line of text in a form. */
export function Field({ hint, id, isRequired = false, label, set, value }: FieldProps): JSX.Element {
  return (
    <label>
      {label}
      <input
        {...(id === undefined ? {} : { id })}
        value={value}
        placeholder={hint ?? ""}
        required={isRequired}
        autocomplete="off"
        onInput={(event) => set(event.currentTarget.value)}
      />
    </label>
  );
}

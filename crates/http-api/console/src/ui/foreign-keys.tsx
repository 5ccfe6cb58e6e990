// The switch that determines whether the console's writes enforce foreign keys.

import { enforcesForeignKeys } from "../api/sql";
import { isRestricted } from "../login/user";

export function ForeignKeysSwitch({ disabled = false }: { disabled?: boolean }) {
  return (
    <label
      class="pick"
      hidden={isRestricted()}
      title="Enforce foreign keys, and run actions such as ON DELETE CASCADE, for writes from this tab"
    >
      <input
        type="checkbox"
        checked={enforcesForeignKeys.value}
        disabled={disabled}
        onChange={(event) => (enforcesForeignKeys.value = event.currentTarget.checked)}
      />{" "}
      Foreign keys
    </label>
  );
}

/** Returns the lines that a DROP TABLE confirmation needs while foreign keys are enforced. */
export const dropTableCascadeWarning = (): string[] =>
  enforcesForeignKeys.value
    ? ["Foreign keys are enforced, so DROP TABLE fails if it would delete or change rows in other tables."]
    : [];

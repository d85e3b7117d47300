// An action can finish between the two clicks of a double click, so being busy does not keep it from running twice.

/** A key that presses a button is never one. */
export const isRepeatedClick = (event: MouseEvent) => event.detail > 1;

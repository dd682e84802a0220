/** How the process of a node ends, for whoever has started it. */

/** It was told to stop, or is no member any more. */
export const STOPPED = 0;
export const COULD_NOT_START = 1;
/** It cannot keep its promises: a person has to look. */
export const CANNOT_GO_ON = 2;
/** It has found its data damaged, and repairs itself when it is started again. */
export const START_AGAIN = 3;

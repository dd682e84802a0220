/**
 * Keeps a double click from pressing two different buttons. Its first click can turn Run into Cancel, or put a
 * confirmation under the pointer.
 */

export function guardDoubleClicks(): void {
  let firstLabel: string | undefined;
  const onClick = (event: MouseEvent): void => {
    const button = event.target instanceof Element ? event.target.closest('button') : null;
    if (event.detail <= 1) firstLabel = button?.textContent;
    else if (button !== null && button.textContent !== firstLabel) {
      event.preventDefault();
      event.stopPropagation();
    }
  };
  addEventListener('click', onClick, { capture: true });
}

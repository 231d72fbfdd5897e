// Shows why the ticket or the change dialog has not sent an order.

import { write } from '../dom.js';

/**
 * Puts a problem below its field, or else below the form's buttons, and scrolls it into view.
 *
 * @param {HTMLFormElement} form
 * @param {import('../orders/order.js').ValidationError | null} problem null removes it
 */
export function showProblem(form, problem) {
  const line = /** @type {Element} */ (form.querySelector('.problem'));
  const inputs = [...form.querySelectorAll('input[inputmode]')];
  const used = inputs.filter((input) => input.matches(':enabled'));
  // The only price of a stop order is its stop price.
  /** @type {(string | undefined)[]} */
  const names = problem?.field === 'price' ? ['price', 'stopPrice'] : [problem?.field];
  const field = used.find((input) => names.includes(input.getAttribute('name') ?? ''));
  for (const input of inputs) input.ariaInvalid = String(input === field);
  if (!problem) {
    write(line, '');
    return;
  }
  const label = field?.closest('label');
  if (label) label.after(line);
  else form.append(line);
  write(line, problem.text);
  line.scrollIntoView({ block: 'nearest' });
  label?.scrollIntoView({ block: 'nearest' });
}

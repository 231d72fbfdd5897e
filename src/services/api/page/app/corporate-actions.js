// Announced corporate actions in words.

import { exact, words } from './format.js';

/**
 * Empty if nothing is announced.
 *
 * @param {import('../messages').Product} [product]
 */
export function announcementsOf(product) {
  const texts = (product?.corporateActions ?? []).map(({ type, date, terms }) => {
    const details = {
      DIVIDEND: ` of ${exact(terms)} ${product?.settlementCurrency} a share, ex-date`,
      SPLIT: ` ${terms?.replace(':', ' for ')} on`,
      NEW_SYMBOL: ` ${terms} from`,
    }[type];
    return `${words(type)}${details ?? ' on'} ${date}.`;
  });
  const day = texts.length > 1 ? 'each of these days' : 'that day';
  return texts.length > 0 ? `${texts.join(' ')} Open orders are canceled as ${day} begins.` : '';
}

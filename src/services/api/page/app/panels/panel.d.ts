// What panels have in common. No panel knows another: they share the model and ask for actions.

import type { NewOrder, OrderAnswer, Product, Resolution, Side } from '../../messages';
import type { Model, Part } from '../model';

export type Mount = (model: Model, actions: Actions) => Panel;

export type Panel = {
  /** The panel is drawn when one of these parts of the model has changed. */
  shows: Part[];
  draw(changed: Set<Part>): void;
};

export type Actions = {
  /** Puts another symbol on display. */
  look(symbol: string): void;
  setResolution(resolution: Resolution): void;
  /** Finds instruments beyond those that the exchange sends by itself. */
  find(text: string): Promise<Product[]>;
  enter(order: NewOrder): Promise<OrderAnswer>;
  cancel(orderId: string): Promise<void>;
  /** Puts a side or a price into the ticket, and the cursor there. */
  prepare(order: { side?: Side; price?: number }): void;
  open(pane: Pane): void;
};

/** A panel of the market on a phone, or the system view. */
export type Pane = 'symbols' | 'chart' | 'book' | 'trade' | 'system';

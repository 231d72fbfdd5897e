// The panels' interface. Panels do not know each other: they share the model and call actions.

import type { NewOrder, Order, Product, Resolution, Side, Terms } from '../../messages';
import type { Model, Part } from '../model';
import type { ShowRefusal } from '../orders/requests';

export type Mount = (model: Model, actions: Actions) => Panel;

export type Panel = {
  /** The panel is drawn when one of these parts of the model has changed. */
  shows: Part[];
  draw(changed: Set<Part>): void;
};

export type Actions = {
  /** Selects another symbol. */
  select(symbol: string): void;
  setResolution(resolution: Resolution): void;
  /** Searches all instruments, including those that the stream does not cover. */
  find(text: string): Promise<Product[]>;
  /** These three tell their own outcome. They resolve with it, or once the request is in doubt. */
  enter(order: NewOrder, show: ShowRefusal): Promise<void>;
  replace(order: Order, changes: Partial<Terms>, show: ShowRefusal): Promise<void>;
  cancel(orders: Order[]): Promise<void>;
  /** Asks for an order's new terms. Resolves when the dialog has closed. */
  change(order: Order): Promise<void>;
  /** Any request of the REST API. */
  call(method: string, path: string, body?: object, headers?: Record<string, string>): Promise<any>;
  /** Fills a side or a price into the ticket and focuses it. */
  prepare(order: { side?: Side; price?: number }): void;
  open(pane: Pane): void;
};

/** A panel of the market on a phone, or another view. */
export type Pane = 'symbols' | 'chart' | 'book' | 'trade' | 'me' | 'system';

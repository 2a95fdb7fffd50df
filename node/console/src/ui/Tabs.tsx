import { type ReactNode, useLayoutEffect, useRef } from 'react';
import { Tabs as AriaTabs, Tab, TabList, TabPanel } from 'react-aria-components/Tabs';
import { classes } from './classes';
import styles from './Tabs.module.css';

export interface TabEntry<T extends string> {
  id: T;
  label: string;
  /** How many there are of what it shows. */
  count?: number | string | undefined;
}

export interface TabsProps<T extends string> {
  label: string;
  tabs: readonly TabEntry<T>[];
  selected: T;
  onChange: (id: T) => void;
  /** What the selected tab shows. */
  children: ReactNode;
  /** Takes the height that is left: for grids on pages that fill the window. */
  fills?: boolean;
}

/** Where there is little room the list of tabs scrolls: brings the selected one to its middle. */
function reveal(tab: HTMLElement | null): void {
  const list = tab?.parentElement;
  if (list) list.scrollLeft = tab.offsetLeft - (list.clientWidth - tab.offsetWidth) / 2;
}

/** Views of one thing. Which one is open belongs into the address: `useUrlState` or a segment of the place. */
export function Tabs<T extends string>({ label, tabs, selected, onChange, children, fills = false }: TabsProps<T>) {
  const views = (panel: ReactNode) => (
    <AriaTabs selectedKey={selected} onSelectionChange={(key) => onChange(key as T)} className={styles.tabs ?? ''}>
      <TabList aria-label={label} className={styles.list ?? ''}>
        {tabs.map(({ id, label: name, count }) => (
          <Tab key={id} id={id} className={styles.tab ?? ''} {...(id === selected ? { ref: reveal } : {})}>
            {name}
            {count !== undefined && <span className={styles.count}>{count}</span>}
          </Tab>
        ))}
      </TabList>
      {panel}
    </AriaTabs>
  );
  if (!fills) {
    return views(
      <TabPanel key={selected} id={selected} className={styles.panel ?? ''}>
        {children}
      </TabPanel>,
    );
  }
  return (
    <div className={classes(styles.tabs, styles.fills)}>
      {views(null)}
      <QuietPanel key={selected}>{children}</QuietPanel>
    </div>
  );
}

/**
 * A panel for what changes all the time, such as a list that scrolls, and has something to focus. Other panels look for that with
 * each change, which makes the browser work out where everything stands once more a frame.
 */
function QuietPanel({ children }: { children: ReactNode }) {
  const element = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const panel = element.current;
    const tabs = panel?.previousElementSibling;
    if (!panel || !tabs) return;
    const link = () => {
      const tab = tabs.querySelector('[role=tab][aria-selected=true]');
      if (!tab) return;
      panel.id = tab.getAttribute('aria-controls') ?? '';
      panel.setAttribute('aria-labelledby', tab.id);
    };
    link();
    // The tabs are rendered after the panel, and must never refer to an ID that does not exist.
    const observer = new MutationObserver(link);
    observer.observe(tabs, { subtree: true, childList: true, attributeFilter: ['aria-controls'] });
    return () => observer.disconnect();
  }, []);
  return (
    <div ref={element} role="tabpanel" className={styles.panel}>
      {children}
    </div>
  );
}

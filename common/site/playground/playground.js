// The page of a cluster in the browser.

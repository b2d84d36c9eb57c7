// What every page of the site does.

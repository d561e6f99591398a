package wake

// TableColumns returns the keys of the rows that [Context.EachRow] delivers for a file, in the
// order of its columns. It reads only the beginning of the table. An empty file has no columns.
func (c *Context) TableColumns(name string, options TableOptions) (columns []string, err error) {
	err = c.table(name, options, false, func(t *table) error {
		columns = t.columns
		return nil
	})
	return columns, err
}

// Package syncs adds to package sync a mutex for each name, and a condition variable that can be part of a select.
package syncs

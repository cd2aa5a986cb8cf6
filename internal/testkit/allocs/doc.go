// Package allocs bounds the memory that code under test allocates. It does not stop the world, so fuzz targets can use it for every input.
package allocs

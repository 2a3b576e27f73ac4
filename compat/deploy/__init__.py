"""The tests of the package, the images, the chart and the tools."""

// Package openwire tests OpenWire with ActiveMQ's client for Java and with Spring. The scenarios are in the folder testdata.
package openwire

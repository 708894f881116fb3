// Package stomp tests STOMP in the dialects of ActiveMQ and RabbitMQ. The scenarios of stomp.py are in the folder testdata, and those
// of stomp.js in the folder browser.
package stomp

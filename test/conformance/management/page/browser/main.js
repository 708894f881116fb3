// The scenarios share one browser and run in this order. page_test.go starts the broker and this file.
import "./login.js";
import "./provider.js";
import "./messaging.js";
import "./clients.js";
import "./fleet.js";
import "./administration.js";
import "./views.js";

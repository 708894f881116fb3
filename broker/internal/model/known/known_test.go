package known

import "testing"

func TestEachHeaderIsLookedFor(t *testing.T) {
	for _, name := range []string{ScheduledDelay, ScheduledRepeat, ScheduledCron, SchedulerAction, ScheduledDelivery, DuplicateID, Deduplication, Due} {
		if !MayBeInProperties([]byte(name + "1")) {
			t.Errorf("the header %s has none of the parts", name)
		}
	}
}

func TestAnEmptyArgumentAsksForNothing(t *testing.T) {
	for value, refused := range map[any]bool{"": false, "a = 1": true} {
		if err := CheckConsumerArguments(map[string]any{"x-filter-jms-selector": value}); (err != nil) != refused {
			t.Errorf("the selector %q: %v", value, err)
		}
	}
}
